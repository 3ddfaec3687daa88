//! Latency of ARP and NDP replies while the node receives other traffic. One client alternates between a Service
//! address, which the speaker answers for, and the same node's own address, which its kernel answers for.
//!
//! Times are kernel timestamps at the client's interface, so they include only the responder's scheduling delay.
//! Requests are sent one at a time, because in a batch each would wait until the others have reached all nodes.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use e2e::network::Host;
use e2e::network::netns::Netns;
use e2e::observers::recorder::frame::Message;
use e2e::observers::recorder::solicitor::Solicitor;
use e2e::observers::recorder::{Capture, Recorder};
use e2e::platform::Platform;
use e2e::platform::served::Served;
use jiff::Timestamp;

use crate::report::Report;
use crate::results::quantile;

/// The requests for each address in one round.
const REQUESTS: u32 = 600;
/// Interval between requests for each address.
const EVERY: Duration = Duration::from_millis(10);
/// Average interval between background packets: 100,000 per second.
const SPACING: Duration = Duration::from_micros(10);
/// Interval between bursts of background packets. Longer bursts would queue ahead of the requests and inflate the
/// times.
const PAUSE: Duration = Duration::from_micros(50);

pub(crate) fn beside_other_traffic(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let served = Served::dual_stack(platform)?;
    (0..rounds).try_for_each(|_| round(platform, &served, report))
}

/// Takes one sample of each percentile.
fn round(platform: &Platform<'_>, served: &Served<'_>, report: &mut Report) -> Result<()> {
    let node = platform.lab.node(&served.wait_owner()?)?;
    let kernels = [IpAddr::from(node.host().ipv4()), node.host().ipv6().into()];
    let [four, six] = served.addresses() else { bail!("an address of each family: {:?}", served.addresses()) };
    let asked = [("arp", *four), ("arp_kernel", kernels[0]), ("ndp", *six), ("ndp_kernel", kernels[1])];
    let client = platform.lab.client().netns().clone();
    let traffic = Traffic::start(&client, SocketAddr::new(kernels[0], 9))?;
    let since = Timestamp::now();
    let (recorder, solicitor) = client.within(move || {
        let recorder = Recorder::start("eth0")?;
        let turn = AtomicUsize::new(0);
        let next = move || asked[turn.fetch_add(1, Ordering::Relaxed) % asked.len()].1;
        Ok((recorder, Solicitor::start_every(EVERY / 4, "eth0", move || [next()].into())?))
    })?;
    sleep(EVERY * REQUESTS);
    drop(solicitor);
    sleep(Duration::from_secs(1));
    report.sample("background_throughput", traffic.stop()?);
    let captures = recorder.captures(since, Timestamp::now());
    ensure!(recorder.lost() == 0, "{} frames were not recorded", recorder.lost());
    let mut all_lost = 0;
    for (name, target) in asked {
        let (answers, lost) = answers(&captures, (platform.lab.client_host(), target));
        let micros: Vec<_> = answers.iter().map(|took| took.as_secs_f64() * 1e6).collect();
        for percent in [50, 99] {
            let value = quantile(&micros, f64::from(percent) / 100.0);
            report.sample(format!("{name}_p{percent}_us"), value.with_context(|| format!("no reply for {target}"))?);
        }
        all_lost += if kernels.contains(&target) { 0 } else { lost };
    }
    report.sample("replies_lost", all_lost as f64);
    Ok(())
}

/// Returns the latency of each request from one host for `target`, and the number without a reply. Ignores other hosts'
/// requests and replies. Replies arrive in the order of the requests, even when late.
fn answers(captures: &[Capture], (sender, target): (&Host, IpAddr)) -> (Vec<Duration>, usize) {
    let (mut took, mut asked) = (Vec::new(), VecDeque::new());
    for capture in captures {
        let (is_request, is_reply) = match capture.parsed.message {
            Message::ArpRequest(arp) => (arp.sender == sender.ipv4() && target == arp.target, false),
            Message::ArpReply(arp) => (false, arp.target == sender.ipv4() && target == arp.sender),
            Message::NeighborSolicitation { source, target: wanted } => {
                (source == sender.ipv6() && target == wanted, false)
            }
            Message::NeighborAdvertisement { target: advertised, solicited, .. } => {
                let to_sender = capture.parsed.destination.to_string() == sender.mac();
                (false, solicited && to_sender && target == advertised)
            }
        };
        if is_request {
            asked.push_back(capture.at);
        }
        if is_reply {
            took.extend(asked.pop_front().map(|at| capture.at.duration_since(at).unsigned_abs()));
        }
    }
    (took, asked.len())
}

/// Background packets that a node must process and discard.
struct Traffic {
    stopping: Arc<AtomicBool>,
    sent: Arc<AtomicU64>,
    began: Instant,
    thread: JoinHandle<Result<()>>,
}

impl Traffic {
    fn start(client: &Netns, to: SocketAddr) -> Result<Self> {
        let (stopping, sent) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let thread = client.thread({
            let (stopping, sent) = (Arc::clone(&stopping), Arc::clone(&sent));
            move || {
                let socket = UdpSocket::bind("0.0.0.0:0").context("a socket")?;
                let began = Instant::now();
                while !stopping.load(Ordering::Relaxed) {
                    let due = u64::try_from(began.elapsed().as_nanos() / SPACING.as_nanos()).unwrap_or(u64::MAX);
                    while sent.load(Ordering::Relaxed) < due && !stopping.load(Ordering::Relaxed) {
                        // Errors are expected, because nothing listens on the port.
                        let _ = socket.send_to(&[0; 18], to);
                        sent.fetch_add(1, Ordering::Relaxed);
                    }
                    sleep(PAUSE);
                }
                Ok(())
            }
        })?;
        Ok(Self { stopping, sent, began: Instant::now(), thread })
    }

    /// Stops sending and returns the packets per second.
    fn stop(self) -> Result<f64> {
        let rate = self.sent.load(Ordering::Relaxed) as f64 / self.began.elapsed().as_secs_f64();
        self.stopping.store(true, Ordering::Relaxed);
        self.thread.join().map_err(|_| anyhow!("the thread that sends packets panicked"))??;
        Ok(rate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use e2e::observers::recorder::frame::{Arp, Mac, Parsed};
    use std::net::{Ipv4Addr, Ipv6Addr};

    const SERVICE: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 9);
    const SERVICE_6: Ipv6Addr = Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 9);
    const MAC: Mac = Mac([2, 0, 0, 0, 0, 1]);

    fn seen(micros: i64, destination: Mac, message: Message) -> Capture {
        let at = Timestamp::from_microsecond(micros).unwrap();
        Capture { at, parsed: Parsed { source: MAC, destination, message } }
    }

    /// One reply is late, and one request gets none.
    const TIMES: [(i64, bool); 7] =
        [(0, true), (40, false), (1_000, true), (2_000, true), (2_050, false), (2_060, false), (3_000, true)];

    fn check(target: IpAddr, frame: impl Fn(&Host, bool) -> Message) {
        let client = Host::client("client", 0);
        // The client's MAC in the lab's address plan.
        let to_client = Mac([2, 0x33, 0, 0, 0, 0x64]);
        let captures = TIMES.map(|(at, is_request)| seen(at, to_client, frame(&client, is_request)));
        let (took, lost) = answers(&captures, (&client, target));
        assert_eq!(took, [40, 1_050, 60].map(Duration::from_micros));
        assert_eq!(lost, 1);
    }

    #[test]
    fn replies_match_requests_in_order_and_unanswered_requests_count_as_lost() {
        check(SERVICE.into(), |client, is_request| match is_request {
            true => Message::ArpRequest(Arp { sender_mac: MAC, sender: client.ipv4(), target: SERVICE }),
            false => Message::ArpReply(Arp { sender_mac: MAC, sender: SERVICE, target: client.ipv4() }),
        });
        check(SERVICE_6.into(), |client, is_request| match is_request {
            true => Message::NeighborSolicitation { source: client.ipv6(), target: SERVICE_6 },
            false => Message::NeighborAdvertisement { target: SERVICE_6, target_mac: Some(MAC), solicited: true },
        });
    }

    #[test]
    fn advertisement_to_another_host_is_not_counted_as_a_reply() {
        let client = Host::client("client", 0);
        let request = Message::NeighborSolicitation { source: client.ipv6(), target: SERVICE_6 };
        let advertised = Message::NeighborAdvertisement { target: SERVICE_6, target_mac: Some(MAC), solicited: true };
        let (took, lost) = answers(&[seen(0, MAC, request), seen(40, MAC, advertised)], (&client, SERVICE_6.into()));
        assert_eq!((took.len(), lost), (0, 1));
    }
}
