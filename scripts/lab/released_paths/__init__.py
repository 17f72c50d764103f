"""Adds the public Rust paths of releases to the test that compiles them."""
