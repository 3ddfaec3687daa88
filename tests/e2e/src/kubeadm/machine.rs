//! A Debian machine on the segment, which systemd-nspawn boots from a disk of its own.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::network::{Host, Plug};
use crate::system::process::Process;
use crate::system::site::{self, Site};
use crate::system::tools::scripts;
use crate::system::{command, sandbox};
use crate::wait::{DEFAULT_TIMEOUT, until};

/// systemd gives a unit 90 s to stop.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(150);

/// A machine, on or off.
pub struct Machine {
    host: Host,
    disk: PathBuf,
    site: Arc<Site>,
    running: Mutex<Option<Running>>,
}

struct Running {
    nspawn: Process,
    plug: Plug,
}

impl Machine {
    pub(super) fn new(site: &Arc<Site>, name: &str, number: u8) -> Result<Self> {
        let disk = site.directory.join("nodes").join(name);
        command::output(Command::new("cp").arg("-a").arg(site.tools.path("kubeadm-disk/.")).arg(&disk))?;
        let machine = Self { host: Host::node(name, number)?, disk, site: Arc::clone(site), running: Mutex::default() };
        machine.install().map(|()| machine)
    }

    /// Its name, which is also that of its Node.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.host.name
    }

    /// Its addresses and MAC.
    #[must_use]
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Boots the machine unless it runs, and waits for containerd.
    ///
    /// # Errors
    /// The boot fails.
    pub fn power_on(&self) -> Result<()> {
        if self.lock().is_some() {
            return Ok(());
        }
        let plug = Plug::insert(self.host.clone())?;
        plug.route_to_other_pods()?;

        let mut boot = Command::new(scripts().join("sets/kubeadm/power-on"));
        boot.arg(self.site.tools.path("nspawn")).arg(&self.disk).arg(self.name()).arg(self.cgroup());
        let nspawn = self.site.spawn(&format!("machine-{}", self.name()), &mut boot)?;
        nspawn.expect_end();
        *self.lock() = Some(Running { nspawn, plug });
        until("containerd", DEFAULT_TIMEOUT, || self.run("systemctl is-active containerd")).map(drop)
    }

    /// Takes the link down, and kills all processes at once.
    ///
    /// # Errors
    /// The machine is off.
    pub fn cut_power(&self) -> Result<()> {
        self.lock().as_ref().context("the machine is off")?.plug.cut()?;
        kill(self.systemd()?, Signal::SIGKILL)?;
        self.wait_off()
    }

    /// Runs `systemctl reboot`, and returns when the firmware would start. [`Machine::power_on`] ends that pause.
    ///
    /// # Errors
    /// The shutdown hangs.
    pub fn begin_reboot(&self) -> Result<()> {
        self.run("systemctl reboot")?;
        self.wait_off()
    }

    /// Runs a shell script as root, and returns its output.
    ///
    /// # Errors
    /// The machine is off, or a command fails.
    pub fn run(&self, script: &str) -> Result<String> {
        command::output(&mut self.shell(script)?).with_context(|| format!("on node {}", self.name()))
    }

    /// Writes a file to the disk.
    ///
    /// # Errors
    /// The disk is full.
    pub fn write(&self, path: &str, content: &str) -> Result<()> {
        let file = self.disk.join(path.trim_start_matches('/'));
        file.parent().map(fs::create_dir_all).transpose()?;
        site::write(&file, content)
    }

    /// Imports an image file.
    ///
    /// # Errors
    /// containerd refuses it.
    pub fn import(&self, image: &Path) -> Result<()> {
        let output = self.shell("ctr --namespace k8s.io images import -")?.stdin(File::open(image)?).output()?;
        ensure!(output.status.success(), "import {}: {}", image.display(), String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Does what kubeadm's packages and an administrator do before `kubeadm init`.
    fn install(&self) -> Result<()> {
        for program in ["kubeadm", "kubelet"] {
            fs::copy(self.site.tools.path(program), self.disk.join("usr/bin").join(program))?;
        }
        let units = self.disk.join("etc/systemd/system");
        fs::copy(scripts().join("sets/kubeadm/init"), self.disk.join("init"))?;
        fs::copy(scripts().join("sets/kubeadm/kubelet.service"), units.join("kubelet.service"))?;
        command::output(Command::new("chroot").arg(&self.disk).args(["systemctl", "enable", "kubelet"]))?;

        let (name, ipv4, ipv6) = (self.name(), self.host.ipv4(), self.host.ipv6());
        self.write("/etc/hostname", name)?;
        self.write("/etc/hosts", &format!("127.0.0.1 localhost\n{ipv4} {name}\n"))?;
        self.write("/etc/resolv.conf", "")?;
        self.write("/etc/machine-id", &format!("{:032x}\n", ipv4.to_bits()))?;
        self.write("/etc/default/kubelet", &format!("KUBELET_EXTRA_ARGS=--node-ip={ipv4},{ipv6}\n"))?;
        self.write(
            "/etc/containerd/config.toml",
            &fs::read_to_string(self.site.tools.path("kubeadm-images/containerd.toml"))?,
        )?;

        let pods = self.host.pods().context("the machine is no node")?;
        let addresses = json!({
            "type": "host-local", "dataDir": "/run/cni-addresses",
            "ranges": [[{"subnet": pods.ipv4()}], [{"subnet": pods.ipv6()}]],
            "routes": [{"dst": "0.0.0.0/0"}, {"dst": "::/0"}],
        });
        let network = json!({"cniVersion": "0.4.0", "name": "lab", "plugins": [{"type": "ptp", "ipam": addresses}]});
        self.write("/etc/cni/net.d/lab.conflist", &network.to_string())
    }

    fn shell(&self, script: &str) -> Result<Command> {
        let mut command = Command::new("nsenter");
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin").env("HOME", "/root");
        command.args(["--all", "--target", &self.systemd()?.to_string(), "bash", "-e", "-c", script]);
        Ok(command)
    }

    /// nspawn's first children still share namespaces with the lab, so a command must wait for systemd itself.
    fn systemd(&self) -> Result<Pid> {
        let nspawn = self.lock().as_ref().with_context(|| format!("node {} is off", self.name()))?.nspawn.pid();
        Ok(Pid::from_raw(
            command::run("pgrep", &["--parent", &nspawn.to_string(), "--exact", "systemd"])?.trim().parse()?,
        ))
    }

    fn wait_off(&self) -> Result<()> {
        let Running { nspawn, plug } = self.lock().take().context("the machine is off")?;
        nspawn.wait(SHUTDOWN_TIMEOUT).with_context(|| format!("node {} does not turn off", self.name()))?;
        plug.remove()?;
        sandbox::cgroups(&self.cgroup()).iter().for_each(|directory| _ = sandbox::remove_cgroup(directory));
        Ok(())
    }

    fn cgroup(&self) -> String {
        format!("{}/{}", self.site.cgroup(), self.name())
    }

    fn lock(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
