//! What the process prints. Control characters become escapes here, so no caller has to know which names others have chosen.

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, IsTerminal, Write};

use crate::base::text::{escaped, escaped_json, escaped_lines};

/// The start of the line on stderr with which a command fails. The console finds the error of its benchmark process by it.
#[doc(hidden)]
pub const ERROR_PREFIX: &str = "ringlog: ";

/// Prints lines. Names in them must be [`escaped`], because they can have line feeds.
pub fn print(lines: &str) -> io::Result<()> {
    draw(&escaped_lines(lines))
}

/// Prints one line.
pub fn print_line(line: impl Display) -> io::Result<()> {
    draw(&format!("{}\n", escaped(&line.to_string())))
}

/// Prints JSON, and a line feed.
pub fn print_json(json: impl Display) -> io::Result<()> {
    draw(&format!("{}\n", escaped_json(&json.to_string())))
}

/// Prints a text with its control sequences. A reader such as `head` may have seen enough.
pub fn draw(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Prints one line to stderr. If that fails, no place is left to say so.
pub fn note(line: impl Display) {
    let _ = writeln!(io::stderr(), "{}", escaped(&line.to_string()));
}

/// True if a person can read a question and answer it.
#[doc(hidden)]
pub fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Asks on stderr. Every answer but yes, and the end of the input, mean no.
#[doc(hidden)]
pub fn ask(question: &str) -> io::Result<bool> {
    write!(io::stderr(), "{} [y/N] ", escaped(question))?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

/// Writes the log, with one line for each event. Each write must be one whole event.
pub struct LogLines<W> {
    pub out: W,
    /// [`escaped`] or [`escaped_json`].
    pub escape: fn(&str) -> Cow<'_, str>,
}

impl<W: Write> Write for LogLines<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event.strip_suffix(b"\n").unwrap_or(event));
        let line = format!("{}\n", (self.escape)(&text));
        self.out.write_all(line.as_bytes()).map(|()| event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
