//! The commands of the lab's shell: they start routers and switch the power of nodes.
//!
//! Nodes and routers belong to the lab's process. In the shell, the program `lab` therefore only passes its arguments
//! to that process over a Unix socket.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::thread;

use anyhow::{Context, Result, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::lab::Lab;
use crate::network::router::{Bird, Daemon, Frr, Router, example};
use crate::wait::DEFAULT_TIMEOUT;

/// The environment variable with the socket's path.
pub const SOCKET: &str = "LBSTACK_LAB_SOCKET";

/// The commands, for the shell's greeting and for errors.
pub const USAGE: &str = "  lab power-off NODE                            cut a node's power
  lab power-on NODE                             boot it again, and wait until it is Ready
  lab start-router frr|bird NUMBER [FILE]       a router at 192.168.33.NUMBER; FILE defaults to that of examples/routers
  lab stop-router NUMBER                        cut the router's power";

#[derive(Debug, Serialize, Deserialize)]
enum Request {
    PowerOff {
        node: String,
    },
    PowerOn {
        node: String,
    },
    StartFrr {
        number: u8,
        configuration: String,
    },
    StartBird {
        number: u8,
        configuration: String,
    },
    StopRouter {
        number: u8,
    },
    /// The shell has ended.
    Close,
}

/// Runs one command in the lab that listens on `socket`, and returns the text to print.
///
/// # Errors
/// The command is unknown, or it fails.
pub fn run(socket: &Path, words: &[&str]) -> Result<String> {
    send(socket, &parse(words)?)
}

fn parse(words: &[&str]) -> Result<Request> {
    let number = |word: &str| word.parse().with_context(|| format!("{word} is not a router number, such as 2"));
    let configuration = |daemon: &str, file: &[&str]| match file.first() {
        Some(file) => std::fs::read_to_string(file).with_context(|| format!("read {file}")),
        None => example(&format!("routers/{daemon}.conf")),
    };
    Ok(match *words {
        ["power-off", node] => Request::PowerOff { node: node.to_owned() },
        ["power-on", node] => Request::PowerOn { node: node.to_owned() },
        ["start-router", "frr", router, ref file @ ..] if file.len() <= 1 => {
            Request::StartFrr { number: number(router)?, configuration: configuration("frr", file)? }
        }
        ["start-router", "bird", router, ref file @ ..] if file.len() <= 1 => {
            Request::StartBird { number: number(router)?, configuration: configuration("bird", file)? }
        }
        ["stop-router", router] => Request::StopRouter { number: number(router)? },
        _ => bail!("inside the lab, the commands are:\n{USAGE}"),
    })
}

fn send(socket: &Path, request: &Request) -> Result<String> {
    let mut stream = UnixStream::connect(socket).with_context(|| format!("connect to {}", socket.display()))?;
    writeln!(stream, "{}", serde_json::to_string(request)?)?;
    let reply: Result<String, String> = serde_json::from_reader(stream).context("read the lab's reply")?;
    reply.map_err(|error| anyhow!(error))
}

/// Serves commands while `shell` runs, which gets the socket's path. The routers end with it.
///
/// # Errors
/// The socket cannot be created.
pub fn serve<T>(lab: &Lab, shell: impl FnOnce(&Path) -> T) -> Result<T> {
    let socket = Socket(lab.site().directory.join("console.sock"));
    let listener = UnixListener::bind(&socket.0).with_context(|| format!("listen on {}", socket.0.display()))?;
    Ok(thread::scope(|scope| {
        scope.spawn(|| Console { lab, routers: BTreeMap::new() }.serve(&listener));
        let socket = socket;
        shell(&socket.0)
    }))
}

/// The socket's path. Dropping it ends the server, also after a panic.
struct Socket(PathBuf);

impl Drop for Socket {
    fn drop(&mut self) {
        let _already_ended = send(&self.0, &Request::Close);
        let _already_removed = std::fs::remove_file(&self.0);
    }
}

/// A router with any daemon, which is kept only to be dropped.
trait Running {}
impl<D> Running for Router<'_, D> {}

struct Console<'lab> {
    lab: &'lab Lab,
    routers: BTreeMap<u8, Box<dyn Running + 'lab>>,
}

impl<'lab> Console<'lab> {
    fn serve(mut self, listener: &UnixListener) {
        for stream in listener.incoming().flatten() {
            let line = BufReader::new(&stream).lines().next().and_then(Result::ok);
            let Some(request) = line.and_then(|line| serde_json::from_str(&line).ok()) else { continue };
            let closes = matches!(request, Request::Close);
            let reply = self.execute(request).map_err(|error| format!("{error:#}"));
            let _interrupted = serde_json::to_writer(&stream, &reply);
            if closes {
                return;
            }
        }
    }

    fn execute(&mut self, request: Request) -> Result<String> {
        match request {
            Request::PowerOff { node } => self.lab.node(&node)?.power_off().map(|()| format!("node {node} is off")),
            Request::PowerOn { node } => {
                self.lab.node(&node)?.power_on()?;
                self.lab.wait_node(&node, true, DEFAULT_TIMEOUT).map(|()| format!("node {node} is Ready"))
            }
            Request::StartFrr { number, configuration } => {
                self.start::<Frr>(number, &configuration, &format!("vtysh -N router{number} -c 'show bgp summary'"))
            }
            Request::StartBird { number, configuration } => {
                self.start::<Bird>(number, &configuration, &format!("birdc -s /run/router{number}.ctl show protocols"))
            }
            Request::StopRouter { number } => {
                self.routers.remove(&number).with_context(|| format!("router {number} does not run"))?;
                Ok(format!("router {number} is off"))
            }
            Request::Close => {
                self.routers.clear();
                Ok(String::new())
            }
        }
    }

    fn start<D: Daemon + 'lab>(&mut self, number: u8, configuration: &str, sessions: &str) -> Result<String> {
        ensure!(
            !self.routers.contains_key(&number),
            "router {number} runs already; `lab stop-router {number}` stops it"
        );
        let mut router = Router::<D>::start(self.lab, number, configuration)?;
        let (client, host) = (router.add_client()?, router.host());
        let text = format!(
            "router {number} runs at {} and {}
  its sessions:       {sessions}
  its routes:         ip -n {} route
  a client behind it: ip netns exec {} curl -s http://ADDRESS",
            host.ipv4(),
            host.ipv6(),
            router.netns().name(),
            client.netns().name(),
        );
        self.routers.insert(number, Box::new(router));
        Ok(text)
    }
}
