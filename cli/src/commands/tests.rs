use std::path::Path;

use clap::{CommandFactory, Parser};
use runtime::probe::Check;

use super::{Args, Command};

#[test]
fn every_subcommands_flags_are_consistent() {
    Args::command().debug_assert();
}

#[test]
fn every_subcommand_and_flag_explains_itself() {
    for command in Args::command().get_subcommands() {
        assert!(command.get_about().is_some(), "{} has no help", command.get_name());
        for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
            assert!(argument.get_help().is_some(), "{} {} has no help", command.get_name(), argument.get_id());
        }
    }
}

#[test]
fn the_plugins_name_takes_the_same_subcommands() {
    let args = Args::try_parse_from(["kubectl-lbstack", "version"]).unwrap();
    assert!(matches!(args.command, Command::Version));
}

#[test]
fn a_probe_asks_on_the_socket_it_is_given() {
    let args = Args::try_parse_from(["lbstack", "probe", "live", "--socket", "/tmp/p.sock"]).unwrap();
    let Command::Probe(probe) = args.command else { panic!("not a probe: {args:?}") };
    assert_eq!((probe.question, probe.socket.as_path()), (Check::Live, Path::new("/tmp/p.sock")));
}
