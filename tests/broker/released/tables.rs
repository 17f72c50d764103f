//! The tables of the settings and metrics in docs/reference come from the code. Each stands between the lines
//! `<!-- generated: NAME -->` and `<!-- end -->`. `BLESS=1 cargo test --test broker released::tables` rewrites them.

mod metrics;
mod settings;

use crate::common::deps;

/// Compares the generated parts of a page with `parts`, which are names and texts, or rewrites them.
fn check(path: &str, parts: &[(&str, String)]) {
    let file = deps::root().join(path);
    let committed = std::fs::read_to_string(&file).expect("the page");
    let mut page = committed.clone();
    for (name, text) in parts {
        let marker = format!("<!-- generated: {name} -->\n");
        let start = page.find(&marker).expect("the first marker") + marker.len();
        let len = page[start..].find("<!-- end -->").expect("the last marker");
        page.replace_range(start..start + len, &format!("\n{text}\n"));
    }
    if std::env::var_os("BLESS").is_some() {
        return std::fs::write(&file, page).expect("writable");
    }
    let mut lines = committed.lines().zip(page.lines());
    let difference = lines.find(|(stale, current)| stale != current);
    assert!(
        committed == page,
        "{path} is stale, run this test with BLESS=1: {difference:#?}"
    );
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows = rows.map(|cells| cells.join(" | "));
    let head = [head.join(" | "), ["---"; N].join(" | ")];
    let lines = head.into_iter().chain(rows);
    lines.map(|cells| format!("| {cells} |\n")).collect()
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

fn code_list(items: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let items: Vec<String> = items.into_iter().map(|it| code(it.as_ref())).collect();
    items.join(", ")
}

/// A help text with its names in backticks. Markdown would take their `_` and `*` for emphasis.
fn prose(help: &str) -> String {
    let marked = |word: &str| {
        let name = word.strip_suffix(['.', ',', ';', ':']).unwrap_or(word);
        let is_word = |part: &str| part.starts_with(char::is_alphabetic);
        if name.contains(['_', '*', '=', '@']) || name.split('.').skip(1).any(is_word) {
            code(name) + &word[name.len()..]
        } else {
            word.to_owned()
        }
    };
    help.split(' ').map(marked).collect::<Vec<_>>().join(" ")
}
