//! Drives headless Chromium with the DevTools protocol: JSON messages that end with a zero byte, on descriptors 3 and
//! 4.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::system::command;
use e2e::system::process::Process;
use e2e::wait::{DEFAULT_TIMEOUT, until};
use serde_json::{Value, json};

/// The lab runs as root, and Chromium has no sandbox for root.
const START: &str = "exec chromium --headless --no-sandbox --disable-gpu --disable-quic --no-first-run \
    --disable-background-networking --disable-component-update --disable-sync --disable-dev-shm-usage \
    --hide-scrollbars --user-data-dir=\"$HOME\" --remote-debugging-pipe 3<&0 4>&0 </dev/null >&2";

/// A browser with one tab. Dropping it ends the browser.
pub(super) struct Browser {
    pipe: BufReader<UnixStream>,
    session: Option<Value>,
    last_id: u64,
    /// The events that have arrived so far.
    events: Vec<Value>,
    _process: Process,
}

impl Browser {
    pub(super) fn open(lab: &Lab, name: &str, url: &str) -> Result<Self> {
        command::output(lab.command("chromium").arg("--version"))
            .context("this test needs Chromium; run `tests/e2e/tools/setup chromium:chromium`")?;
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(DEFAULT_TIMEOUT))?;
        let (log, home) = (lab.site().log(name), lab.site().directory.join(name));
        let mut shell = lab.command("sh");
        shell.args(["-c", START]).env("HOME", home).stdin(OwnedFd::from(theirs)).stderr(File::create(&log)?);
        let _process = Process::watch(name, shell.spawn()?, &log)?;
        // The command holds the browser's end of the pipe, which would hide a crash.
        drop(shell);
        let mut browser = Self { pipe: BufReader::new(ours), session: None, last_id: 0, events: Vec::new(), _process };
        let target = browser.call("Target.createTarget", json!({"url": "about:blank"}))?["targetId"].take();
        let mut attached = browser.call("Target.attachToTarget", json!({"targetId": target, "flatten": true}))?;
        browser.session = Some(attached["sessionId"].take());
        browser.call("Network.enable", json!({}))?;
        browser.call("Runtime.enable", json!({}))?;
        let screen = json!({"width": 1280, "height": 820, "deviceScaleFactor": 1, "mobile": false});
        browser.call("Emulation.setDeviceMetricsOverride", screen)?;
        browser.call("Page.navigate", json!({"url": url}))?;
        Ok(browser)
    }

    pub(super) fn call(&mut self, method: &str, params: Value) -> Result<Value> {
        self.last_id += 1;
        let mut request = json!({"id": self.last_id, "method": method, "params": params});
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        self.pipe.get_mut().write_all(format!("{request}\0").as_bytes())?;
        loop {
            let mut bytes = Vec::new();
            self.pipe.read_until(0, &mut bytes)?;
            let mut message: Value = serde_json::from_slice(bytes.strip_suffix(&[0]).context("Chromium has ended")?)?;
            if message["id"] == self.last_id {
                ensure!(message["error"].is_null(), "{method}: {}", message["error"]);
                return Ok(message["result"].take());
            }
            self.events.push(message);
        }
    }

    /// The parameters of the events with this name.
    pub(super) fn events(&self, method: &str) -> impl Iterator<Item = &Value> {
        self.events.iter().filter(move |event| event["method"] == method).map(|event| &event["params"])
    }

    pub(super) fn evaluate(&mut self, expression: &str) -> Result<Value> {
        let params = json!({"expression": expression, "returnByValue": true, "awaitPromise": true});
        let mut answer = self.call("Runtime.evaluate", params)?;
        ensure!(answer["exceptionDetails"].is_null(), "{expression}: {}", answer["result"]);
        Ok(answer["result"]["value"].take())
    }

    /// Waits until an expression is true.
    pub(super) fn wait(&mut self, expression: &str) -> Result<()> {
        until(expression, DEFAULT_TIMEOUT, || {
            ensure!(self.evaluate(expression)? == true, "the page shows {}", self.evaluate("document.body.innerText")?);
            Ok(())
        })
    }

    /// Waits until an element is visible and shows this text.
    pub(super) fn wait_text(&mut self, selector: &str, text: &str) -> Result<()> {
        let (selector, text) = (json!(selector), json!(text));
        self.wait(&format!(
            "[...document.querySelectorAll({selector})].some(it => it.checkVisibility() && it.innerText.includes({text}))"
        ))
    }

    /// Presses and releases a key, given by its name and its virtual key code.
    pub(super) fn press(&mut self, key: &str, code: u8) -> Result<()> {
        ["keyDown", "keyUp"].into_iter().try_for_each(|phase| {
            let event = json!({"type": phase, "key": key, "windowsVirtualKeyCode": code});
            self.call("Input.dispatchKeyEvent", event).map(drop)
        })
    }

    pub(super) fn screenshot(&mut self, lab: &Lab, file: &Path) -> Result<()> {
        let image = self.call("Page.captureScreenshot", json!({}))?;
        let encoded = lab.site().directory.join("screenshot.base64");
        std::fs::write(&encoded, image["data"].as_str().context("the screenshot has no data")?)?;
        let status = lab.command("base64").arg("-d").arg(encoded).stdout(File::create(file)?).status()?;
        ensure!(status.success(), "base64 ended with {status}");
        Ok(())
    }
}
