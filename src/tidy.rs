//! The house rules that Cargo cannot enforce, checked by scanning the tree: what pure code may not use, the reasons for
//! `unsafe`, the types of errors, the length of files, and unfinished code. CONTRIBUTING.md lists the rules.

mod access;
mod circles;
mod documents;
mod errors;
mod scripts;
mod source;
mod tooling;

use source::{Named, Source};

/// The crates of bytes and state machines.
const PURE: [&str; 11] = [
    "base",
    "protocol",
    "log",
    "auth",
    "config",
    "metadata",
    "quorum",
    "coordinator",
    "limits",
    "schemas",
    "tier",
];

/// The parts of the standard library that access the operating system.
const IMPURE: [&str; 6] = [
    "std::fs",
    "std::net",
    "std::thread",
    "std::env",
    "std::time::Instant",
    "std::time::SystemTime",
];

/// The maximum number of lines in a file, except for generated code.
const LINES_MAX: usize = 1000;
const GENERATED: &str = "crates/protocol/src/messages/";

/// The maximum distance between an `unsafe` and the comment with its reason.
const SAFETY_WITHIN_LINES: usize = 8;

/// Signs of unfinished code, without spaces, and what to do about them.
const LEFT_IN_CODE: [(&str, &str); 5] = [
    ("todo!", "write it"),
    ("unimplemented!", "write it"),
    ("dbg!", "remove it"),
    ("#[ignore", "a test that does not run is no test"),
    ("allow(dead_code", "remove what nothing uses"),
];

/// In two halves, so that this file does not find itself.
const MARKS: [[&str; 2]; 2] = [["FIX", "ME"], ["XX", "X"]];

/// A line, and the problem there.
type Fault = (usize, String);

/// Finds what a file does against one rule.
type Rule = fn(&Source) -> Vec<Fault>;

#[test]
fn pure_crates_leave_the_system_alone() {
    check(pure);
}

#[test]
fn unsafe_code_gives_its_reason() {
    check(safety);
}

#[test]
fn output_is_escaped() {
    check(printing);
}

#[test]
fn loggers_keep_their_names() {
    check(logger);
}

#[test]
fn errors_are_types() {
    check(typed_errors);
}

#[test]
fn files_are_short() {
    check(length);
}

#[test]
fn nothing_is_left_behind() {
    check(left_behind);
}

fn pure(file: &Source) -> Vec<Fault> {
    if !file.library().is_some_and(|it| PURE.contains(&it)) {
        return Vec::new();
    }
    let rule = "pure code has no clock, files, sockets, threads or randomness";
    naming(file, rule, |path| {
        // This is only the type of a `thread_local!`.
        IMPURE.iter().any(|name| path.is_in(name)) && !path.is_in("std::thread::LocalKey")
    })
}

fn safety(file: &Source) -> Vec<Fault> {
    let lines: Vec<&str> = file.text.lines().collect();
    let explained = |line: usize| {
        let above = &lines[line.saturating_sub(SAFETY_WITHIN_LINES + 1)..line];
        above
            .iter()
            .any(|text| text.contains("SAFETY:") || text.contains("# Safety"))
    };
    let uses = file.paths().into_iter().filter(|path| path.is_in("unsafe"));
    let advice = "unsafe code says why it is sound (// SAFETY: ...)";
    let unexplained = uses.filter(|path| !explained(path.line));
    unexplained.map(|it| (it.line, advice.to_owned())).collect()
}

fn length(file: &Source) -> Vec<Fault> {
    let lines = file.text.lines().count();
    let long = lines > LINES_MAX && !file.path.starts_with(GENERATED);
    let fault = || {
        (
            LINES_MAX,
            format!("{lines} lines are more than {LINES_MAX}"),
        )
    };
    long.then(fault).into_iter().collect()
}

/// The simulation and tests have no clients that choose names.
fn printing(file: &Source) -> Vec<Fault> {
    let is_trial = |part: &str| matches!(part, "sim" | "tests");
    if file.library().is_none() || file.path.split(['/', '.']).any(is_trial) {
        return Vec::new();
    }
    let lines = (1..).zip(file.code.lines());
    let prints = lines.filter(|(_, line)| line.contains("println!") || line.contains("print!"));
    let advice = "print with io::terminal, which escapes control characters";
    prints.map(|(at, _)| (at, advice.to_owned())).collect()
}

/// The default target is the path of the module, which begins with the name of its crate.
fn logger(file: &Source) -> Vec<Fault> {
    if file.library().is_none_or(|it| it == "ringlog") {
        return Vec::new();
    }
    let calls = file.code.match_indices("tracing::").filter_map(|(at, _)| {
        let (name, arguments) = file.code[at..].split_once("!(")?;
        let is_unnamed =
            name.len() <= "tracing::error".len() && !arguments.trim_start().starts_with("target:");
        is_unnamed.then(|| file.code[..at].matches('\n').count() + 1)
    });
    let advice = "give it a target that begins with ringlog::";
    calls.map(|line| (line, advice.to_owned())).collect()
}

fn typed_errors(file: &Source) -> Vec<Fault> {
    let advice = "give this error a type";
    let lines = errors::text_errors(file).into_iter();
    lines.map(|line| (line, advice.to_owned())).collect()
}

fn left_behind(file: &Source) -> Vec<Fault> {
    let mut faults = Vec::new();
    for (at, line) in file.code.lines().enumerate() {
        let squeezed: String = line.split_whitespace().collect();
        for (left, advice) in LEFT_IN_CODE {
            if squeezed.contains(left) {
                faults.push((at + 1, format!("{left}: {advice}")));
            }
        }
    }
    for (at, line) in file.text.lines().enumerate() {
        let mut words = line.split(|c: char| !c.is_alphanumeric());
        if words.any(|word| MARKS.iter().any(|mark| word == mark.concat())) {
            faults.push((
                at + 1,
                "fix it, or write it down in docs/reference/compatibility.md".to_owned(),
            ));
        }
    }
    faults
}

/// All paths in a file for which `forbidden` is true.
fn naming(file: &Source, rule: &str, forbidden: impl Fn(&Named) -> bool) -> Vec<Fault> {
    let paths = file.paths().into_iter().filter(forbidden);
    paths
        .map(|path| {
            (
                path.line,
                format!("names {}: {rule}", path.parts.join("::")),
            )
        })
        .collect()
}

/// Fails if any file breaks the rule, and lists all places.
fn check(rule: Rule) {
    let in_file = |file: &Source| {
        let told = |(line, fault)| format!("{}:{line}: {fault}\n", file.path);
        rule(file).into_iter().map(told).collect::<String>()
    };
    let broken: String = source::tree().iter().map(in_file).collect();
    assert!(broken.is_empty(), "\n{broken}");
}

#[test]
fn rules_find_what_they_forbid() {
    let clock = "\nfn f() { std::time::Instant::now(); }";
    let untyped = "fn f() -> Result<(), String> {}";
    let forms = "type Result<T, E = String> = std::result::Result<T, E>;
        type B = Result<fn(u8, u8) -> Map<u8, [u8; 2]>, &'static str>;
        fn f() -> Result<
            Result<(u8, u8), std::string::String>,
            String,
        > { Result::<_, String>::Ok(1) }";
    let typed = "fn f(a: Result<String>, b: Result<(u8, String), E<u8, String>>, c: String) {}";
    let exempt = "pub mod compat { fn f() -> Result<(), String> {} }
        #[cfg(all(test, not(unix)))] mod tests { fn f() -> Result<(), String> {} }
        #[test] fn f() -> Result<[u8; 2], String> {}
        #[cfg(any(test, fuzzing))] mod fuzz;
        #[cfg(not(test))] fn f() -> Result<(), String> {}";
    let cases: [(Rule, &str, &str, &[usize]); 23] = [
        (typed_errors, "crates/io/src/a.rs", untyped, &[1]),
        (typed_errors, "src/a.rs", forms, &[1, 2, 3, 4, 6]),
        (typed_errors, "src/a.rs", typed, &[]),
        (typed_errors, "src/a.rs", exempt, &[5]),
        (typed_errors, "src/a/compat.rs", untyped, &[]),
        (typed_errors, "src/compat/a.rs", untyped, &[]),
        (typed_errors, "src/a/tests.rs", untyped, &[]),
        (typed_errors, "src/a/fuzz.rs", untyped, &[]),
        (typed_errors, "src/sim/a.rs", untyped, &[]),
        (typed_errors, "benches/a.rs", untyped, &[]),
        (
            logger,
            "crates/io/src/a.rs",
            "\ntracing::warn!(\"a\");",
            &[2],
        ),
        (
            logger,
            "crates/io/src/a.rs",
            "tracing::warn!(\ntarget: A);",
            &[],
        ),
        (printing, "src/cli/a.rs", "f();\neprintln!();", &[2]),
        (printing, "crates/tools/src/a.rs", "println!();", &[1]),
        (pure, "crates/log/src/log/a.rs", clock, &[2]),
        (pure, "crates/log/src/log/a.rs", "f(); // std::fs", &[]),
        (pure, "crates/io/src/io/a.rs", clock, &[]),
        (safety, "tests/a.rs", "// SAFETY: it is.\nunsafe {}", &[]),
        (safety, "crates/io/src/io/a.rs", "unsafe {}", &[1]),
        (length, "src/io/a.rs", &"\n".repeat(1001), &[1000]),
        (
            length,
            "crates/protocol/src/messages/a.rs",
            &"\n".repeat(1001),
            &[],
        ),
        (left_behind, "src/io/a.rs", "f(); dbg! (x)\n\"dbg!\"", &[1]),
        (
            left_behind,
            "src/io/a.rs",
            &format!("// {}: x", MARKS[0].concat()),
            &[1],
        ),
    ];
    for (rule, path, text, expected) in cases {
        let found: Vec<usize> = rule(&Source::new(path, text))
            .iter()
            .map(|fault| fault.0)
            .collect();
        assert_eq!(found, expected, "{path}: {text}");
    }
}
