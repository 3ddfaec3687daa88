//! Runs short commands to completion. Errors include the command line and its output.
//!
//! For long-running programs, use [`crate::system::process::Process`].

use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, bail};

/// Runs `program` with `arguments` and returns its standard output.
///
/// # Errors
/// The program is missing or fails. The error includes the command line and both outputs.
pub fn run(program: &str, arguments: &[&str]) -> Result<String> {
    output(Command::new(program).args(arguments))
}

/// Runs a command whose words are separated by single spaces: `ip link set lo up`.
///
/// # Errors
/// As [`run`].
pub fn run_line(line: &str) -> Result<String> {
    let mut words = line.split(' ');
    let program = words.next().context("an empty command line")?;
    output(Command::new(program).args(words))
}

/// Runs a prepared command with empty standard input and returns its standard output.
///
/// # Errors
/// As [`run`].
pub fn output(command: &mut Command) -> Result<String> {
    let line = line_of(command);
    let Output { status, stdout, stderr } =
        command.stdin(Stdio::null()).output().with_context(|| format!("start `{line}`"))?;
    let (stdout, stderr) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    if !status.success() {
        bail!("`{line}` ended with {status}\nstdout: {}\nstderr: {}", stdout.trim_end(), stderr.trim_end());
    }
    Ok(stdout.into_owned())
}

/// Formats a command line for messages.
#[must_use]
pub fn line_of(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests;
