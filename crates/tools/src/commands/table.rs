//! Results as an aligned table, or as JSON.

use std::io;

use ringlog_client::total::Total;
use ringlog_client::values;
use serde_json::{Map, Value};

use crate::base::text::count;
use crate::base::text::escaped;
use crate::io::terminal;

/// A longer cell shifts the rest of its own line, instead of widening all. The name of a topic has at most 249 characters.
const COLUMN_CHARS_MAX: usize = 256;

/// One value of a table.
#[derive(Clone, Debug)]
pub enum Cell {
    Text(String),
    Count(i64),
    /// A number that people copy into commands, so it has no commas.
    Id(i64),
    Number(f64),
    Bytes(u64),
    /// A size that somebody has configured, so it keeps a binary unit.
    ByteLimit(u64),
    /// A duration in milliseconds.
    Duration(i64),
    /// Node ids. JSON has them as an array.
    Nodes(Vec<i32>),
    /// A value that does not exist or is not known.
    None,
    /// A figure that exists, but is not known. A dash could be read as 0.
    Unknown,
    /// The known part of a figure. JSON has null, so that no program takes it for the whole.
    AtLeast(Box<Cell>),
}

impl Cell {
    pub fn text(value: impl ToString) -> Cell {
        Cell::Text(value.to_string())
    }

    /// A total that is a number of things.
    pub fn count(total: Total) -> Cell {
        Cell::total(total, |it| {
            Cell::Count(i64::try_from(it).unwrap_or(i64::MAX))
        })
    }

    pub fn bytes(total: Total) -> Cell {
        Cell::total(total, Cell::Bytes)
    }

    fn total(total: Total, cell: fn(u64) -> Cell) -> Cell {
        match total {
            Total::Exact(sum) => cell(sum),
            Total::AtLeast(sum) => Cell::AtLeast(Box::new(cell(sum))),
            Total::Unknown => Cell::Unknown,
        }
    }

    /// The numbers with commas between them.
    pub fn list(values: &[i32]) -> Cell {
        let values: Vec<_> = values.iter().map(i32::to_string).collect();
        Cell::Text(values.join(","))
    }

    fn shown(&self) -> String {
        match self {
            Cell::Text(text) => escaped(text).into_owned(),
            Cell::Count(number) if *number < 0 => number.to_string(),
            Cell::Count(number) => count(number.unsigned_abs()),
            Cell::Id(id) => id.to_string(),
            Cell::Number(number) => number.to_string(),
            Cell::Bytes(bytes) => values::size(*bytes),
            Cell::ByteLimit(bytes) => values::size_limit(*bytes),
            Cell::Duration(ms) => values::duration(*ms),
            Cell::Nodes(ids) if !ids.is_empty() => Cell::list(ids).shown(),
            Cell::Nodes(_) | Cell::None => "-".to_owned(),
            Cell::Unknown => "unknown".to_owned(),
            Cell::AtLeast(part) => format!("at least {}", part.shown()),
        }
    }

    pub fn json(&self) -> Value {
        match self {
            Cell::Text(text) => Value::from(text.as_str()),
            Cell::Count(number) | Cell::Id(number) | Cell::Duration(number) => Value::from(*number),
            Cell::Number(number) => Value::from(*number),
            Cell::Bytes(bytes) | Cell::ByteLimit(bytes) => Value::from(*bytes),
            Cell::Nodes(ids) => Value::from(ids.clone()),
            Cell::None | Cell::Unknown | Cell::AtLeast(_) => Value::Null,
        }
    }

    /// True if it has nothing to tell.
    pub fn is_blank(&self) -> bool {
        match self {
            Cell::Nodes(ids) => ids.is_empty(),
            other => matches!(other, Cell::None),
        }
    }
}

/// A table. In JSON, each row is an object with the columns' names as keys.
#[derive(Clone, Debug)]
pub struct Table {
    pub columns: &'static [&'static str],
    pub rows: Vec<Vec<Cell>>,
}

impl Table {
    pub fn print(&self, as_json: bool) -> io::Result<()> {
        match as_json {
            true => terminal::print_json(self.json()),
            false => terminal::print(&self.text()),
        }
    }

    /// Leaves out the last columns that are blank in all rows, as far as they are `optional`.
    pub fn without_blank(mut self, optional: &[&str]) -> Table {
        while let [others @ .., last] = self.columns
            && optional.contains(last)
            && self.rows.iter().all(|row| row[others.len()].is_blank())
        {
            self.columns = others;
            self.rows
                .iter_mut()
                .for_each(|row| row.truncate(others.len()));
        }
        self
    }

    pub fn text(&self) -> String {
        let head = self
            .columns
            .iter()
            .map(|name| name.to_uppercase().replace('_', " "));
        let body = self.rows.iter();
        let body = body.map(|row| row.iter().map(Cell::shown).collect());
        let lines: Vec<Vec<String>> = std::iter::once(head.collect()).chain(body).collect();
        let width = |column: usize| {
            let cells = lines.iter().map(|line| line[column].chars().count());
            cells.max().unwrap_or(0).min(COLUMN_CHARS_MAX)
        };
        let widths: Vec<usize> = (0..self.columns.len()).map(width).collect();
        let is_number = |column: usize| {
            self.rows
                .iter()
                .all(|row| !matches!(row[column], Cell::Text(_) | Cell::Nodes(_)))
        };
        let are_numbers = Vec::from_iter((0..self.columns.len()).map(is_number));
        let mut text = String::new();
        for line in &lines {
            let cells = line.iter().enumerate().map(|(column, cell)| {
                let width = widths[column];
                match are_numbers[column] {
                    true => format!("{cell:>width$}"),
                    false => format!("{cell:<width$}"),
                }
            });
            let cells: Vec<_> = cells.collect();
            text.push_str(cells.join("  ").trim_end());
            text.push('\n');
        }
        text
    }

    pub fn json(&self) -> Value {
        let object = |row: &Vec<Cell>| {
            let fields = self.columns.iter().zip(row);
            let fields = fields.map(|(name, cell)| ((*name).to_owned(), cell.json()));
            Value::Object(fields.collect::<Map<_, _>>())
        };
        self.rows.iter().map(object).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_control_the_terminal() {
        let shown = Cell::text("é\u{1b}[2J\n\u{9b}").shown();
        assert_eq!(shown, r"é\u{1b}[2J\n\u{9b}");
    }

    #[test]
    fn a_long_cell_widens_only_its_own_line() {
        let row = |length| vec![Cell::Text("x".repeat(length)), Cell::Count(1)];
        let table = Table {
            columns: &["name", "n"],
            rows: vec![row(100_000), row(1)],
        };
        assert!(table.text().lines().map(str::len).eq([259, 100_003, 259]));
    }

    #[test]
    fn a_table_is_aligned_and_is_json() {
        let table = Table {
            columns: &["topic", "log_size"],
            rows: vec![
                vec![Cell::text("a"), Cell::Bytes(2_000_000)],
                vec![Cell::text("orders"), Cell::None],
            ],
        };
        assert_eq!(
            table.text(),
            "TOPIC   LOG SIZE\na         2.0 MB\norders         -\n"
        );
        let json = r#"[{"log_size":2000000,"topic":"a"},{"log_size":null,"topic":"orders"}]"#;
        assert_eq!(table.json(), serde_json::from_str::<Value>(json).unwrap());
    }
}
