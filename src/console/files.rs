//! The files of the page, which are part of the binary.

macro_rules! files {
    ($($path:literal,)*) => {
        &[$(($path, include_bytes!(concat!("page/", $path))),)*]
    };
}

/// Each file with its path below `page/`, which is also its address.
pub const FILES: &[(&str, &[u8])] = files!["index.html", "app.js", "style.css",];
