//! Checks the documents against the code: the API table, the examples, links, and the files and crates that they name.

use std::fs;
use std::path::{Path, PathBuf};

use super::source::{self, Source, root};
use crate::protocol::api::ApiKey;

#[test]
fn the_api_table_is_documented() {
    let served = ApiKey::ALL.iter().map(|api| {
        let spec = api.spec();
        let versions = match spec.min_version == spec.max_version {
            true => spec.min_version.to_string(),
            false => format!("{}-{}", spec.min_version, spec.max_version),
        };
        format!("{} | {} | {versions}", api.code(), spec.name)
    });
    let page = read("docs/reference/compatibility.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| "));
    let documented = rows
        .filter(|row| row.starts_with(|c: char| c.is_ascii_digit()))
        .map(|row| row.split(" | ").take(3).collect::<Vec<_>>().join(" | "));
    assert_eq!(
        documented.collect::<Vec<_>>(),
        served.collect::<Vec<_>>(),
        "the first table of docs/reference/compatibility.md lists every API that is served"
    );
}

#[test]
fn the_file_of_an_api_names_its_versions() {
    let is_handler = |file: &&Source| {
        file.path.starts_with("src/shard/api/")
            || file
                .path
                .starts_with("crates/control/src/control/handlers/")
    };
    let handlers: Vec<&Source> = source::tree().iter().filter(is_handler).collect();
    let missing = ApiKey::ALL.iter().filter_map(|api| {
        let spec = api.spec();
        let (min, max) = (spec.min_version, spec.max_version);
        let versions = match max - min {
            0 => format!("version {min}"),
            1 => format!("versions {min} and {max}"),
            _ => format!("versions {min} to {max}"),
        };
        let header = format!("//! {} (key {}), {versions}", spec.name, api.code());
        let has_header = |file: &&Source| {
            let after = file.text.strip_prefix(&header);
            after.is_some_and(|after| after.starts_with(['.', ' ']))
        };
        (!handlers.iter().any(has_header)).then_some(header)
    });
    let missing: Vec<String> = missing.collect();
    assert!(
        missing.is_empty(),
        "no handler's file begins with: {missing:#?}"
    );
}

#[test]
fn the_quickstart_shows_the_examples_as_they_are() {
    let quickstart = read("docs/start/quickstart.md");
    for file in ["kafka_python.py", "KafkaQuickstart.java", "kcat.sh"] {
        let example = read(&format!("examples/{file}"));
        let is_shown = quickstart.contains(&format!("\n{example}```\n"));
        assert!(
            is_shown,
            "docs/start/quickstart.md should contain examples/{file} word for word"
        );
    }
}

#[test]
fn files_that_the_documents_name_exist() {
    const FOLDERS: [&str; 10] = [
        "src/",
        "tests/",
        "scripts/",
        "benches/",
        "docs/",
        "examples/",
        "crates/",
        "tuning/",
        "fuzz/",
        "packaging/",
    ];
    check(|_, text| {
        // Every second piece between backticks is code.
        let names = text.split('`').skip(1).step_by(2);
        let is_path = |name: &&str| {
            FOLDERS.iter().any(|folder| name.starts_with(folder)) && !name.contains([' ', '*'])
        };
        let missing = names
            .filter(is_path)
            .filter(|name| !root().join(name).exists());
        missing.map(str::to_owned).collect()
    });
}

#[test]
fn links_between_documents_lead_somewhere() {
    check(|document, text| {
        let targets = text
            .split("](")
            .skip(1)
            .filter_map(|rest| rest.split(')').next());
        let ours = targets.filter(|target| !target.contains("://"));
        let broken = ours.filter(|target| !leads_somewhere(document, target));
        broken.map(str::to_owned).collect()
    });
}

/// True if a link such as `../README.md#start` leads to an existing file and heading.
fn leads_somewhere(document: &Path, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = match file {
        "" => document.to_owned(),
        file => document.with_file_name("").join(file),
    };
    let Ok(bytes) = fs::read(path) else {
        return false;
    };
    let text = String::from_utf8_lossy(&bytes);
    let mut headings = text.lines().filter(|line| line.starts_with('#'));
    anchor.is_empty() || headings.any(|heading| anchor_of(heading) == anchor)
}

/// The anchor that GitHub gives a heading.
fn anchor_of(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text
        .chars()
        .filter(|c| c.is_alphanumeric() || [' ', '-', '_'].contains(c));
    kept.collect::<String>().replace(' ', "-")
}

/// Fails if `find` reports anything, and lists it by document and line.
fn check(find: impl Fn(&Path, &str) -> Vec<String>) {
    let mut faults = String::new();
    for document in documents() {
        let text = fs::read_to_string(&document).expect("a document is readable text");
        for (line, text) in text.lines().enumerate() {
            for fault in find(&document, text) {
                let place = format!("{}:{}", document.display(), line + 1);
                faults.push_str(&format!("{place}: this does not exist: {fault}\n"));
            }
        }
    }
    assert!(faults.is_empty(), "\n{faults}");
}

/// All Markdown files of the project.
fn documents() -> Vec<PathBuf> {
    let top = fs::read_dir(root()).expect("the folder exists");
    let top = top.map(|file| file.expect("a readable folder").path());
    let nested = ["docs", "crates/protocol/schema", "tuning"].map(files_in);
    let all = top.chain(nested.into_iter().flatten());
    let readmes = ["scripts/README.md", "tests/clients/README.md"];
    let all = all.chain(readmes.map(|it| root().join(it)));
    all.filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        .collect()
}

/// The files in a folder and its subfolders.
fn files_in(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    let entries = fs::read_dir(root().join(folder)).expect("the folder exists");
    let paths = entries.map(|file| file.expect("a readable folder").path());
    let files = paths.flat_map(|it| if it.is_dir() { files_in(it) } else { vec![it] });
    files.collect()
}

#[test]
fn pages_that_messages_and_packages_name_exist() {
    let folders = [
        "src",
        "crates",
        "packaging",
        "scripts",
        "examples",
        "tuning",
    ];
    let mut missing = Vec::new();
    for file in folders.into_iter().flat_map(files_in) {
        let text = fs::read_to_string(&file).unwrap_or_default();
        let is_in_path = |c: char| c.is_alphanumeric() || "/-.".contains(c);
        let names = text.match_indices("docs/").map(|(at, _)| {
            let name = text[at..].split(|c| !is_in_path(c)).next();
            name.unwrap_or_default().trim_end_matches('.')
        });
        let pages = names.filter(|name| Path::new(name).extension().is_some_and(|it| it == "md"));
        let broken = pages.filter(|page| !root().join(page).exists());
        missing.extend(broken.map(|page| format!("{}: {page}", file.display())));
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn the_guides_are_short() {
    const WORDS_MAX: usize = 20_000;
    let folders = ["start", "deploy", "migrate", "operate", "security"];
    let guides = folders.map(|it| files_in(Path::new("docs").join(it)));
    let texts = guides.iter().flatten().map(fs::read_to_string);
    let words = texts.map(|text| text.expect("text").split_whitespace().count());
    let words: usize = words.sum();
    assert!(
        words <= WORDS_MAX,
        "{words} words: move edge cases to docs/reference"
    );
}

#[test]
fn the_index_lists_every_page() {
    let index = read("docs/README.md");
    for page in documents() {
        if let Ok(name) = page.strip_prefix(root().join("docs"))
            && name != Path::new("README.md")
        {
            let link = format!("]({})", name.display());
            assert!(index.contains(&link), "docs/README.md lacks {link}");
        }
    }
}

#[test]
fn a_group_api_has_the_files_that_contributing_names() {
    let is_counted = |file: &&Source| {
        let is_other = file.path.contains("/messages/") || file.path.contains("/tests/");
        // A command that sends the request is no part of serving it.
        let is_command = file.path.starts_with("crates/tools/src/commands/");
        file.library().is_some() && !is_other && !is_command && file.code.contains("OffsetDelete")
    };
    let guide = read("CONTRIBUTING.md");
    let files: Vec<&str> = source::tree()
        .iter()
        .filter(is_counted)
        .map(|file| &*file.path)
        .collect();
    assert_eq!(files.len(), 6, "{files:#?}");
    for path in files {
        assert!(guide.contains(&format!("`{path}`")), "{path}");
    }
}

#[test]
fn every_dependency_has_its_reason() {
    let manifest = read("Cargo.toml");
    let mut sections = manifest.split("\n[");
    let shared = sections.find(|it| it.starts_with("workspace.dependencies]"));
    let lines: Vec<&str> = shared.expect("the dependencies").lines().collect();
    for pair in lines.windows(2) {
        let is_foreign = pair[1].contains(" = ") && !pair[1].starts_with("ringlog-");
        let has_reason = pair[0].starts_with('#') || pair[1].starts_with('#');
        assert!(
            has_reason || !is_foreign,
            "a comment should say why: {}",
            pair[1]
        );
    }
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}
