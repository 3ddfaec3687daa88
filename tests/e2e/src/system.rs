//! The lab's use of the host: its sandbox, directories, programs and processes.

pub(crate) mod background;
pub mod command;
pub(crate) mod priority;
pub mod process;
pub mod sandbox;
#[cfg(test)]
pub(crate) mod scratch;
pub mod site;
pub mod syscalls;
pub mod tools;
