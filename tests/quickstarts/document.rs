use std::fmt::Write;

/// The starts of commands that build or install, which the test has done already, and of those for
/// Docker.
const NOT_IN_SCRIPT: [&str; 4] = ["cargo ", "pip install", "docker ", "deploy/"];

/// Commands that run until they are stopped. A reader types the following ones in another terminal.
const SERVING: [&str; 2] = ["raftsman server", "raftsman cluster"];

/// Stops the background command and prints its output, in which the test looks for crashes.
const STOP_SERVING: &str = "kill $serving; wait $serving || true; cat serving.log >&2\n";

/// The code blocks of a page.
pub struct Document {
    /// Those without a language are commands.
    commands: Vec<String>,
    /// Those marked as `text` are what the commands print.
    expected: Vec<String>,
}

impl Document {
    /// Reads a page, by its path in the repository.
    pub fn read(path: &str) -> Document {
        let text = std::fs::read_to_string(raftsman_testkit::repository().join(path));
        let text = text.unwrap_or_else(|error| panic!("{path}: {error}"));
        let mut document = Document { commands: Vec::new(), expected: Vec::new() };
        let mut language: Option<String> = None;
        for line in text.lines() {
            match (line.strip_prefix("```"), language.as_deref()) {
                (Some(named), None) => language = Some(named.to_owned()),
                (Some(_), Some(_)) => language = None,
                (None, Some("")) => document.add(line),
                (None, Some("python")) => document.add_program(line),
                (None, Some("text")) => document.expected.push(line.to_owned()),
                (None, _) => {}
            }
        }
        assert!(!document.commands.is_empty(), "{path} has no commands");
        document
    }

    /// Adds a command, or the rest of one that a backslash has split.
    fn add(&mut self, line: &str) {
        match self.commands.last_mut() {
            Some(begun) if begun.ends_with('\\') => *begun = format!("{begun}\n{line}"),
            _ => self.commands.push(line.to_owned()),
        }
    }

    /// Adds a line to a program that is given to Python.
    fn add_program(&mut self, line: &str) {
        const END: &str = "\nEND_OF_PROGRAM";
        match self.commands.last_mut().and_then(|last| last.strip_suffix(END).map(str::to_owned)) {
            Some(begun) => {
                self.commands.pop();
                self.commands.push(format!("{begun}\n{line}{END}"));
            }
            None => self.commands.push(format!("python3 - <<'END_OF_PROGRAM'\n{line}{END}")),
        }
    }

    /// The commands, without their comments.
    pub fn commands(&self) -> impl Iterator<Item = &str> {
        self.commands.iter().map(|command| command.split_once("  #").map_or(&**command, |(words, _)| words.trim_end()))
    }

    pub fn expected(&self) -> impl Iterator<Item = &str> {
        self.expected.iter().map(String::as_str)
    }

    /// The commands as a script that fails with the first that does. A command that serves is in
    /// the background, and the next one waits until it is ready.
    pub fn script(&self) -> String {
        let mut script = "set -eo pipefail\nip link set lo up\n".to_owned();
        let is_any = |command: &str, starts: &[&str]| starts.iter().any(|start| command.starts_with(start));
        let mut serving = false;
        for command in
            self.commands.iter().filter(|command| !is_any(command, &NOT_IN_SCRIPT) && !command.contains("| docker "))
        {
            // A page shows several ways to start a node; each is tried by itself.
            if is_any(command, &SERVING) {
                if serving {
                    script += STOP_SERVING;
                }
                serving = true;
                let (command, _comment) = command.split_once("  #").unwrap_or((command, ""));
                let port = if command.contains("19092") { 19092 } else { 9092 };
                // All nodes must serve: a command that follows may want three replicas.
                let ready = if command.starts_with("raftsman cluster") {
                    "grep -q 'Ctrl-C stops' serving.log".to_owned()
                } else {
                    format!("raftsman health --server-only --bootstrap-server 127.0.0.1:{port} >/dev/null 2>&1")
                };
                let _written = write!(
                    script,
                    "{command} >serving.log 2>&1 &\nserving=$!\n\
                     for try in $(seq 3000); do\n  \
                     if {ready}; then break; fi\n  \
                     kill -0 $serving || {{ cat serving.log >&2; exit 1; }}\n  sleep 0.1\ndone\n"
                );
            } else {
                script += command;
                script.push('\n');
            }
        }
        if serving { script + STOP_SERVING } else { script }
    }
}
