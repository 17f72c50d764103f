//! Errors are types: product code has no `Result` whose error is a `String` or a `&'static str`.

use super::source::{Source, tokens};

type Token<'a> = (usize, &'a str);

/// The lines on which product code names such a `Result`.
pub(super) fn text_errors(file: &Source) -> Vec<usize> {
    if file.library().is_none() || is_exempt_file(&file.path) {
        return Vec::new();
    }
    let tokens = tokens(&file.code);
    let mut lines = Vec::new();
    let mut rest = &tokens[..];
    while let Some(&(line, token)) = rest.first() {
        if begins_exempt_item(rest) {
            rest = &rest[item_len(rest)..];
            continue;
        }
        rest = &rest[1..];
        if token == "Result" && is_text(&error_type(rest)) {
            lines.push(line);
        }
    }
    lines
}

/// Tests, fuzz entries and the simulation may fail with a sentence. Released signatures must stay as they are.
fn is_exempt_file(path: &str) -> bool {
    let module = path.trim_end_matches(".rs");
    let is_exempt = |name: &str| {
        matches!(name, "tests" | "testing" | "tidy" | "fuzz" | "compat") || name.ends_with("_tests")
    };
    module.starts_with("src/sim/") || module.split('/').any(is_exempt)
}

/// True at an inline `compat` module, and at the attribute of a test, or of an item that only tests and fuzzers compile.
fn begins_exempt_item(tokens: &[Token<'_>]) -> bool {
    match tokens {
        [(_, "mod"), (_, "compat"), ..] => true,
        [(_, "#"), (_, "["), rest @ ..] => {
            let attribute = Vec::from_iter(rest.iter().map(|it| it.1).take_while(|it| *it != "]"));
            match attribute[..] {
                [.., "test"] => true,
                ["cfg", ..] => {
                    let mut plain = attribute.iter().take_while(|it| **it != "not");
                    plain.any(|it| matches!(*it, "test" | "fuzzing"))
                }
                _ => false,
            }
        }
        _ => false,
    }
}

/// The number of tokens in the first item, up to its semicolon or its closing brace.
fn item_len(tokens: &[Token<'_>]) -> usize {
    let mut depth = 0;
    for (at, &(_, token)) in tokens.iter().enumerate() {
        match token {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
        // A field has neither, and ends with its struct.
        if depth < 0 || (depth == 0 && matches!(token, ";" | "}")) {
            return at + 1;
        }
    }
    tokens.len()
}

/// The tokens of the second type argument, from the tokens after `Result`.
fn error_type<'a>(tokens: &[Token<'a>]) -> Vec<&'a str> {
    let ([(_, "<"), arguments @ ..] | [(_, "::"), (_, "<"), arguments @ ..]) = tokens else {
        return Vec::new();
    };
    let mut error = Vec::new();
    let mut depth = 0;
    let mut commas = 0;
    let mut previous = "";
    for &(_, token) in arguments {
        match token {
            "<" | "(" | "[" => depth += 1,
            ">" if previous == "-" => {}
            ">" if depth == 0 => break,
            ">" | ")" | "]" => depth -= 1,
            _ => {}
        }
        if token == "," && depth == 0 {
            commas += 1;
        } else if commas == 1 {
            error.push(token);
        }
        previous = token;
    }
    error
}

/// Looks only at the end, so that it also finds `std::string::String` and the default in `E = String`.
fn is_text(error: &[&str]) -> bool {
    matches!(error, [.., "String"] | [.., "&", "'", "static", "str"])
}
