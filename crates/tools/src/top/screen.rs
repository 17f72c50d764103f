//! A screen of `ringlog top`, as text, for a terminal, or as JSON.

use serde_json::{Map, Value, json};

use crate::base::text::escaped;
use crate::commands::table::Table;

/// Moves the cursor to the top, and cuts lines that are too long. Lines are overwritten, because a cleared screen flickers.
const BEGIN: &str = "\x1b[H\x1b[?7l\x1b[2K";
/// Unlike a line feed, this does not scroll the first lines out of a small terminal.
const NEXT_LINE: &str = "\x1b[E\x1b[2K";
/// Clears the rest of the terminal, and wraps lines again.
const END: &str = "\x1b[J\x1b[?7h";

/// Styles of text, by their numbers in ECMA-48.
const BOLD: &str = "1";
const GOOD: &str = "32";
const BAD: &str = "1;31";
const HEAD: &str = "7";

const HEALTHY: &str = "healthy  ";

#[derive(Default)]
pub(crate) struct Screen {
    pub headlines: Vec<Headline>,
    /// The tables with their names in JSON.
    pub tables: Vec<(&'static str, Table)>,
}

/// The state of the cluster or of a broker.
pub(crate) struct Headline {
    pub title: String,
    /// Empty if it is healthy.
    pub troubles: Vec<String>,
    /// One line each.
    pub facts: Vec<String>,
}

impl Headline {
    pub(crate) fn failed(title: &str, why: impl ToString) -> Headline {
        Headline {
            title: title.to_owned(),
            troubles: vec!["no figures".to_owned()],
            facts: why.to_string().split(": ").map(str::to_owned).collect(),
        }
    }
}

impl Screen {
    pub(crate) fn keep_rows(&mut self, rows: usize) {
        for (_, table) in &mut self.tables {
            table.rows.truncate(rows);
        }
    }

    pub(crate) fn text(&self) -> String {
        self.lines(false).join("\n") + "\n"
    }

    pub(crate) fn for_terminal(&self, has_styles: bool) -> String {
        format!("{BEGIN}{}{END}", self.lines(has_styles).join(NEXT_LINE))
    }

    pub(crate) fn json(&self) -> Value {
        let state =
            |it: &Headline| json!({"of": it.title, "troubles": it.troubles, "facts": it.facts});
        let tables = self.tables.iter();
        let tables = tables.map(|(name, table)| ((*name).to_owned(), table.json()));
        let mut object: Map<_, _> = tables.collect();
        let states = self.headlines.iter().map(state);
        object.insert("health".to_owned(), states.collect());
        Value::Object(object)
    }

    fn lines(&self, has_styles: bool) -> Vec<String> {
        let styled = |style: &str, text: &str| match has_styles {
            true => format!("\x1b[{style}m{text}\x1b[0m"),
            false => text.to_owned(),
        };
        let mut lines = Vec::new();
        let width = self.headlines.iter().map(|it| it.title.len()).max();
        let width = width.unwrap_or(0);
        for headline in &self.headlines {
            let title = styled(BOLD, &format!("{:width$}", escaped(&headline.title)));
            let mut facts = headline.facts.iter().map(|it| escaped(it).into_owned());
            let (state, indent) = match headline.troubles.is_empty() {
                true => {
                    let (state, first) = (styled(GOOD, HEALTHY), facts.next());
                    (state + &first.unwrap_or_default(), width + HEALTHY.len())
                }
                false => (styled(BAD, &escaped(&headline.troubles.join(", "))), width),
            };
            lines.push(format!("{title}  {state}"));
            lines.extend(facts.map(|fact| format!("{:indent$}  {fact}", "")));
        }
        let tables = self.tables.iter().filter(|(_, it)| !it.rows.is_empty());
        let texts: Vec<String> = tables.map(|(_, table)| table.text()).collect();
        let widths = texts.iter().flat_map(|text| text.lines());
        let width = widths.map(|line| line.chars().count()).max();
        let width = width.filter(|_| has_styles).unwrap_or(0);
        for text in &texts {
            let mut rows = text.lines();
            let head = format!("{:width$}", rows.next().unwrap_or_default());
            lines.extend([String::new(), styled(HEAD, &head)]);
            lines.extend(rows.map(str::to_owned));
        }
        lines
    }
}
