//! A QEMU guest with the kernel of `tools/sets/guests.sh`. It sees the lab's directory under the same path, and its
//! cards lead only to the lab's bridges or to each other.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::lab::Lab;
use crate::network::{self, Host};
use crate::observers::recorder::frame::Mac;
use crate::system::process::Process;
use crate::wait::{DEFAULT_TIMEOUT, until};

/// Under emulation, programs start seven times faster with `norandmaps`, because QEMU reuses their translated code.
/// With `preempt=full`, heartbeats do not wait for long system calls, such as the loading of a module.
const KERNEL_OPTIONS: &str =
    "quiet panic=-1 norandmaps preempt=full mitigations=off cryptomgr.notests tsc=reliable no_timer_check";
/// Precedes a script's exit code in the shell's output.
const EXIT_CODE: &str = "lab-exit-code=";

/// A guest's processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Architecture {
    /// x86-64.
    Amd64,
    /// The Cortex-A72 of a Raspberry Pi 4.
    Arm64,
}

impl Architecture {
    fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    /// The start of QEMU's command line, and the name of the console.
    fn machine(self) -> (&'static str, &'static str) {
        match self {
            // QEMU takes the first accelerator that it can open.
            Self::Amd64 if has_hardware_support() => ("qemu-system-x86_64 -accel kvm -accel tcg", "ttyS0"),
            Self::Amd64 => ("qemu-system-x86_64 -accel tcg", "ttyS0"),
            Self::Arm64 => ("qemu-system-aarch64 -accel tcg -M virt -cpu cortex-a72", "ttyAMA0"),
        }
    }
}

/// `/dev/kvm` proves nothing: a paravirtual KVM has it too, and cannot boot a stock kernel.
fn has_hardware_support() -> bool {
    let processors = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    processors.split_whitespace().any(|flag| matches!(flag, "vmx" | "svm"))
}

/// Where the cable of a card leads.
#[derive(Clone, Copy, Debug)]
pub enum Cable {
    /// To this bridge of the lab.
    Bridge(&'static str),
    /// To the guest's other card with the same number.
    Loop(u8),
}

/// A running guest.
pub struct Guest {
    /// Its name and addresses.
    pub host: Host,
    /// The MAC addresses of its cards, from `eth0` on.
    pub macs: Vec<Mac>,
    pub(super) architecture: Architecture,
    shell: UnixStream,
    qemu: Process,
}

impl Guest {
    /// Starts QEMU with one card of the model `card` for each cable. The first script waits for the boot.
    pub(super) fn boot(
        lab: &Lab,
        host: Host,
        architecture: Architecture,
        card: &str,
        cables: &[Cable],
    ) -> Result<Self> {
        let (site, (machine, console)) = (lab.site(), architecture.machine());
        let socket = site.directory.join(format!("nodes/{}.shell", host.name));
        let listener = UnixListener::bind(&socket)?;
        listener.set_nonblocking(true)?;
        let directory = site.directory.display();
        // A real node has processors of its own, so its heartbeats do not wait for the control plane.
        let line = format!(
            "-n -15 {machine} -m 1024 -nodefaults -display none -no-reboot -serial stdio \
             -virtfs local,path={directory},mount_tag=lab,security_model=none \
             -chardev socket,id=shell,path={} -device virtio-serial-pci -device virtserialport,chardev=shell",
            socket.display()
        );
        let file = |name: &str| site.tools.path(&format!("{name}-{}", architecture.name()));
        let mut command = Command::new("nice");
        command.args(line.split(' ')).arg("-kernel").arg(file("vmlinuz")).arg("-initrd").arg(file("initrd"));
        command.args(["-append", &format!("console={console} {KERNEL_OPTIONS} LAB={directory}")]);
        let mut macs = Vec::new();
        for (cable, number) in cables.iter().zip(0..) {
            let mac = Mac([0x02, 0x33, 0, 0, number, host.ipv4().octets()[3]]);
            let backend = connect(*cable, &format!("{}-{number}", host.port()))?;
            command.args(["-netdev", &format!("{backend},id=card{number}")]);
            command.args(["-device", &format!("{card},netdev=card{number},mac={mac},romfile=")]);
            macs.push(mac);
        }
        lab.observers().declare(|declared| declared.cards.extend(macs.iter().map(|mac| (*mac, macs[0]))));
        let qemu = lab.spawn(&format!("{}-console", host.name), &mut command)?;
        let (shell, _) = until("QEMU to start", DEFAULT_TIMEOUT, || Ok(listener.accept()?))?;
        shell.set_read_timeout(Some(DEFAULT_TIMEOUT))?;
        Ok(Self { host, macs, architecture, shell, qemu })
    }

    /// The lab has kube-proxy only for amd64. Another guest gets fixed NAT rules for each Service instead.
    #[must_use]
    pub fn has_kube_proxy(&self) -> bool {
        self.architecture == Architecture::Amd64
    }

    /// Runs a shell script in the guest, and returns both of its outputs.
    ///
    /// # Errors
    /// A command of the script fails, or the guest does not respond.
    pub fn run(&self, script: &str) -> Result<String> {
        let (name, mut output) = (&self.host.name, String::new());
        (&self.shell).write_all(format!("(set -e\n{script}\n) < /dev/null; echo {EXIT_CODE}$?\n").as_bytes())?;
        for line in BufReader::new(&self.shell).lines() {
            output += &line.with_context(|| format!("guest {name} does not finish `{script}`: {output}"))?;
            if let Some((output, code)) = output.split_once(EXIT_CODE) {
                ensure!(code == "0", "`{script}` on guest {name} ended with {code}: {output}");
                return Ok(output.to_owned());
            }
            output.push('\n');
        }
        bail!("guest {name} has stopped; see {}", self.qemu.log().display())
    }

    /// Cuts the guest's power.
    ///
    /// # Errors
    /// QEMU does not end.
    pub fn power_off(&self) -> Result<()> {
        self.qemu.kill().map(drop)
    }
}

/// Creates the cable's far end, and returns it as a value of `-netdev`.
fn connect(cable: Cable, tap: &str) -> Result<String> {
    match cable {
        Cable::Loop(number) => Ok(format!("hubport,hubid={number}")),
        Cable::Bridge(bridge) => {
            network::batch(None, [format!("tuntap add {tap} mode tap"), format!("link set {tap} master {bridge} up")])?;
            Ok(format!("tap,ifname={tap},script=no,downscript=no"))
        }
    }
}
