//! A progress bar on the standard error, for work that takes a while. Only a terminal gets it.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use crate::base::text::duration;

/// The time before the first drawing, and between two drawings. Quick commands show no bar.
const PAUSE: Duration = Duration::from_millis(250);

const WIDTH: usize = 30;

/// Returns to the beginning of the line, and erases it.
const ERASE: &str = "\r\x1b[K";

/// The bar disappears when it is dropped.
#[derive(Debug)]
pub struct Bar {
    total: u64,
    began: Instant,
    /// The time of the next drawing. `None` if the bar is hidden.
    due: Option<Instant>,
    is_drawn: bool,
}

impl Bar {
    /// A bar for this amount of work, in any unit. With 0, it stays hidden.
    pub fn new(total: u64) -> Bar {
        let began = Instant::now();
        let due = (total > 0 && io::stderr().is_terminal()).then(|| began + PAUSE);
        Bar {
            total,
            began,
            due,
            is_drawn: false,
        }
    }

    pub fn show(&mut self, done: u64) {
        if self.due.is_some_and(|due| Instant::now() >= due) {
            let line = line(done, self.total, self.began.elapsed());
            let _ = write!(io::stderr(), "{ERASE}{line}");
            (self.due, self.is_drawn) = (Some(Instant::now() + PAUSE), true);
        }
    }

    /// Makes room for other output, until the next drawing.
    pub fn erase(&mut self) {
        if std::mem::take(&mut self.is_drawn) {
            let _ = write!(io::stderr(), "{ERASE}");
        }
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.erase();
    }
}

fn line(done: u64, total: u64, elapsed: Duration) -> String {
    let share = (done as f64 / total as f64).min(1.0);
    let filled = "#".repeat((share * WIDTH as f64) as usize);
    let line = format!("[{filled:-<WIDTH$}] {:>3}%", (share * 100.0) as u8);
    let left_s = (elapsed.as_secs_f64() * (1.0 - share) / share).ceil() as i64;
    match done {
        0 => line,
        _ => format!("{line}, {} left", duration(left_s.saturating_mul(1000))),
    }
}

#[test]
fn a_bar_shows_the_share_and_the_time_left() {
    let line = |done| line(done, 200, Duration::from_secs(10));
    assert_eq!(line(0), "[------------------------------]   0%");
    assert_eq!(line(50), "[#######-----------------------]  25%, 30 s left");
    assert!(line(999).starts_with("[##############################] 100%"));
}
