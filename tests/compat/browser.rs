//! Drives a headless Chromium with the DevTools protocol, over the two pipes that it takes instead
//! of a port.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use raftsman_testkit::{repository, timed_out, wait_until};
use serde_json::{Value, json};
use tempfile::TempDir;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A browser with one page.
pub struct Browser {
    process: Child,
    /// `None` once the browser is to end.
    requests: Option<ChildStdin>,
    messages: mpsc::Receiver<Value>,
    sent: u64,
    session: Option<String>,
    /// Errors that scripts or the browser have reported.
    pub complaints: Vec<String>,
    _profile: TempDir,
}

impl Browser {
    pub fn start() -> Browser {
        let profile = tempfile::tempdir().expect("a temporary folder can be made");
        let (source, library) = (repository().join("tests/compat/no_netlink.c"), profile.path().join("no_netlink.so"));
        let flags = ["-std=gnu2x", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"];
        assert!(Command::new("cc").args(flags).args([&library, &source]).status().is_ok_and(|it| it.success()));
        let mut command = Command::new("sh");
        command.env("LD_PRELOAD", library);
        // The browser expects its pipes as file descriptors 3 and 4.
        command.args(["-c", "exec \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1", "sh", "chromium"]);
        command.args(["--headless=new", "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--no-first-run"]);
        command.args(["--disable-background-networking", "--disable-component-update", "--disable-sync"]);
        // Rows outside the window are not rendered, and have no text.
        command.args(["--no-proxy-server", "--hide-scrollbars", "--window-size=1280,1000"]);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        let mut process =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the browser can be started");
        let responses = BufReader::new(process.stdout.take().expect("its output is piped"));
        let (sender, messages) = mpsc::channel();
        std::thread::spawn(move || {
            let parse = |message: Vec<u8>| serde_json::from_slice::<Value>(&message).ok();
            let all = responses.split(0).map_while(Result::ok).filter_map(parse);
            all.map(|message| sender.send(message)).take_while(Result::is_ok).for_each(drop);
        });
        let requests = process.stdin.take();
        let complaints = Vec::new();
        let mut browser =
            Browser { process, requests, messages, sent: 0, session: None, complaints, _profile: profile };
        let target = browser.call("Target.createTarget", json!({ "url": "about:blank" }));
        let attached =
            browser.call("Target.attachToTarget", json!({ "targetId": target["targetId"], "flatten": true }));
        browser.session = attached["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page.enable", "Runtime.enable", "Log.enable"] {
            browser.call(domain, json!({}));
        }
        browser
    }

    /// Sends a command and returns its result.
    ///
    /// # Panics
    /// The browser rejects the command, or does not respond for a minute.
    pub fn call(&mut self, method: &str, params: Value) -> Value {
        self.sent += 1;
        let mut request = json!({ "id": self.sent, "method": method, "params": params });
        if let Some(session) = &self.session {
            request["sessionId"] = session.as_str().into();
        }
        let pipe = self.requests.as_mut().expect("the browser runs");
        pipe.write_all(format!("{request}\0").as_bytes()).expect("the browser reads its commands");
        loop {
            let message = self
                .messages
                .recv_timeout(WAIT_TIMEOUT)
                .unwrap_or_else(|_| panic!("{}", timed_out(method, WAIT_TIMEOUT)));
            if message["id"] == self.sent {
                assert!(message["error"].is_null(), "{method}: {}", message["error"]);
                return message["result"].clone();
            }
            self.note(&message);
        }
    }

    fn note(&mut self, message: &Value) {
        let params = &message["params"];
        let complaint = match message["method"].as_str() {
            Some("Runtime.exceptionThrown") => &params["exceptionDetails"],
            Some("Log.entryAdded") if params["entry"]["level"] == "error" => &params["entry"]["text"],
            _ => return,
        };
        self.complaints.push(complaint.to_string());
    }

    pub fn open(&mut self, address: &str) {
        self.call("Page.navigate", json!({ "url": address }));
    }

    /// The value of a JavaScript expression; a promise is waited for.
    ///
    /// # Panics
    /// The expression throws.
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let params = json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let response = self.call("Runtime.evaluate", params);
        assert!(response["exceptionDetails"].is_null(), "{expression}: {}", response["exceptionDetails"]);
        response["result"]["value"].clone()
    }

    /// Waits until the page's text has these words.
    ///
    /// # Panics
    /// That takes longer than a minute.
    pub fn wait_for(&mut self, words: &str) {
        self.wait_until(&format!("document.body?.innerText.includes({})", json!(words)));
    }

    /// Waits until a JavaScript expression is true.
    ///
    /// # Panics
    /// That takes longer than a minute.
    pub fn wait_until(&mut self, expression: &str) {
        wait_until(expression, WAIT_TIMEOUT, || self.evaluate(expression) == json!(true));
    }

    /// Clicks on the first element that has exactly this text or label.
    pub fn click(&mut self, text: &str) {
        self.with_element("a, button:enabled:not([aria-disabled=true]), label", text, "found.click()");
    }

    /// Clicks, and waits until the page has been loaded again. Commands could get lost meanwhile.
    pub fn click_and_load(&mut self, text: &str) {
        self.wait_until("document.readyState === 'complete'");
        self.click(text);
        loop {
            let message = self
                .messages
                .recv_timeout(WAIT_TIMEOUT)
                .unwrap_or_else(|_| panic!("{}", timed_out(text, WAIT_TIMEOUT)));
            if message["method"] == "Page.loadEventFired" {
                return;
            }
            self.note(&message);
        }
    }

    /// Replaces the value of the field or list with this label.
    pub fn fill(&mut self, label: &str, value: &str) {
        let event = "new Event('input', { bubbles: true })";
        let script = format!("found.focus(); found.value = {}; found.dispatchEvent({event})", json!(value));
        self.with_element("input, select, textarea", label, &script);
    }

    /// Runs a script on an element as soon as it is there. What a dialog covers is out of reach.
    fn with_element(&mut self, selector: &str, text: &str, script: &str) {
        let reachable = "([...document.querySelectorAll('dialog[open]')].at(-1) ?? document)";
        self.wait_until(&format!(
            "(found => {{ if (found) {{ {script} }} return Boolean(found) }})\
             ([...{reachable}.querySelectorAll('{selector}')].find(e => [e.innerText.trim(), e.ariaLabel].includes({})))",
            json!(text)
        ));
    }

    /// Types into the field with this label, and presses Enter.
    pub fn type_into(&mut self, label: &str, text: &str) {
        let focused = self.evaluate(&format!(
            "(field => {{ field?.focus(); field?.select(); return Boolean(field) }})\
             ([...document.querySelectorAll('[aria-label]')].find(e => e.ariaLabel === {}))",
            json!(label)
        ));
        assert_eq!(focused, json!(true), "no field {label:?}");
        self.call("Input.insertText", json!({ "text": text }));
        self.press("Enter");
    }

    /// Presses Enter, Escape or a letter.
    pub fn press(&mut self, key: &str) {
        let (code, text) = match key {
            "Enter" => (13, "\r"),
            "Escape" => (27, ""),
            letter => (0, letter),
        };
        for kind in ["keyDown", "keyUp"] {
            let event = json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text });
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    /// Clicks with the mouse, which first takes the focus from a field.
    pub fn click_with_mouse(&mut self, text: &str) {
        self.with_element("button", text, "window.clicked = found.getBoundingClientRect()");
        let [x, y] = ["clicked.x + 5", "clicked.y + 5"].map(|coordinate| self.evaluate(coordinate));
        for kind in ["mousePressed", "mouseReleased"] {
            self.call(
                "Input.dispatchMouseEvent",
                json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 }),
            );
            self.evaluate("new Promise(requestAnimationFrame)");
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the browser has reported: {:#?}", self.complaints);
        }
        // The browser ends when its command pipe is closed.
        drop(self.requests.take());
        // If it has ended already, there is nothing to do.
        let _ = self.process.wait();
    }
}
