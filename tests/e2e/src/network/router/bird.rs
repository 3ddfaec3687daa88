//! BIRD 2 or 3, read through `birdc`.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;

use super::daemon::{self, Daemon};
use crate::network::netns::Netns;
use crate::system::command;
use crate::system::process::Process;
use crate::system::site::Site;
use crate::wait::{DEFAULT_TIMEOUT, until};

/// A running BIRD. In the lab's shell, `birdc -s /run/NAME.ctl` reaches it by the name of its network namespace.
pub struct Bird {
    site: Arc<Site>,
    socket: PathBuf,
    process: Process,
}

impl Daemon for Bird {
    fn start(site: &Arc<Site>, netns: &Netns, configuration: &str) -> Result<Self> {
        let name = format!("{}-bird", netns.name());
        let file = daemon::write_configuration(site, &name, &format!("log stderr all;\n{configuration}"))?;
        command::output(site.command("bird").args(["-p", "-c"]).arg(&file))?;
        let socket = PathBuf::from(format!("/run/{}.ctl", netns.name()));
        let mut command = daemon::command(site, netns, "bird");
        let process = site.spawn(&name, command.args(["-f", "-c"]).arg(&file).arg("-s").arg(&socket))?;
        let bird = Self { site: Arc::clone(site), socket, process };
        until(&format!("{name} to listen"), DEFAULT_TIMEOUT, || bird.run("show status"))?;
        Ok(bird)
    }
}

impl Bird {
    /// The daemon's process.
    #[must_use]
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// Runs a command of `birdc` and returns its output.
    ///
    /// # Errors
    /// BIRD rejects the command, or has no route that `show route` asks for.
    pub fn run(&self, line: &str) -> Result<String> {
        command::output(self.site.command("birdc").arg("-s").arg(&self.socket).arg(line))
    }
}
