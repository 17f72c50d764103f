//! Starts the programs of `tests/browser`, which use the console in Chromium.

use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::deps;

/// Playwright ends a step that hangs. A whole walk takes minutes on a slow machine, so this limit only catches a stuck browser.
pub const LIMIT: Duration = Duration::from_secs(900);

/// `None` if `test` must be skipped.
pub fn walk(test: &str, program: &str) -> Option<Command> {
    let modules = ["node", "browser"].map(|name| deps::dir().join(name).join("node_modules"));
    let is_installed = deps::on_path("node") && modules.iter().all(|folder| folder.exists());
    let Some(chromium) = chromium().filter(|_| is_installed) else {
        deps::skip(test, "Chromium, Node and Playwright");
        return None;
    };
    let mut command = Command::new("node");
    command
        .arg(deps::root().join("tests/browser").join(program))
        .env("NODE_PATH", env::join_paths(modules).expect("plain paths"))
        .env("KAFKAJS_NO_PARTITIONER_WARNING", "1")
        .env("CHROMIUM", chromium);
    Some(command)
}

/// The browser that `CHROMIUM` names, or else one on the path.
fn chromium() -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let installed = ["chromium", "chromium-browser", "google-chrome"]
        .into_iter()
        .flat_map(|name| env::split_paths(&path).map(move |folder| folder.join(name)))
        .find(|file| file.exists());
    env::var_os("CHROMIUM").map(PathBuf::from).or(installed)
}
