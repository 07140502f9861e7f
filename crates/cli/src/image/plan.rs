//! Applies the image's rules in their order.

use super::container::{Container, Environment, Owner};
use super::data::{Directories, OWN, RULES_MARK};
use super::settings::Settings;
use super::step::{Rejection, Step};
use super::{bitnami, conventions, directories, secrets, stock, topics, volumes};

/// The default files of Apache's and Confluent's images.
const MOUNTED_FILES: [&str; 2] = ["/mnt/shared/config/server.properties", "/etc/kafka/docker/server.properties"];

/// A shell drops variables with a dash or a dot in their names. The image's scripts rename them, and put them aside
/// with these prefixes: those of the container's first process, of the entrypoint and of the start script.
const OF_FIRST_PROCESS: &str = "DASHED_FIRST_";
const OF_ENTRYPOINT: &str = "DASHED_";
const OF_SCRIPT: &str = "DASHED_SCRIPT_";

/// A command that works on a node's directories.
pub struct Request {
    /// The path of the script that the user has called.
    pub script: String,
    pub command: String,
    /// The whole command line, without the program.
    pub words: Vec<String>,
    pub variables: Environment,
}

impl Request {
    fn is_start(&self) -> bool {
        matches!(self.command.as_str(), "server" | "kafka-server-start" | "kafka-run-class")
    }

    fn is_check(&self) -> bool {
        self.words.iter().any(|word| word == "--check")
    }
}

/// The steps that give the command the settings, the directories and the user that Kafka had in its image. The last
/// step runs the command or fails.
pub fn plan(request: &Request, container: &dyn Container) -> Vec<Step> {
    let settings = Settings::new(container, request.variables.clone(), &request.words);
    let is_stock = stock::is_stock(container, settings.file());
    let mut planner =
        Planner { request, container, settings, is_stock, words: request.words.clone(), steps: Vec::new() };
    let outcome = planner.apply_rules();
    let Planner { settings, words, mut steps, .. } = planner;
    steps.push(match outcome {
        Ok(()) if request.is_start() => Step::StartNode(words),
        Ok(()) => Step::Run(words),
        Err(Rejection(message)) => Step::Fail(message),
    });
    [changes(&request.variables, settings.environment()), steps].concat()
}

fn changes(before: &Environment, after: &Environment) -> Vec<Step> {
    let unset = before.keys().filter(|name| !after.contains_key(*name)).map(|name| Step::Unset { name: name.clone() });
    let changed = after.iter().filter(|(name, value)| before.get(*name) != Some(value));
    unset.chain(changed.map(|(name, value)| Step::Export { name: name.clone(), value: value.clone() })).collect()
}

struct Planner<'a> {
    request: &'a Request,
    container: &'a dyn Container,
    settings: Settings<'a>,
    /// Whether the command line names a stock file.
    is_stock: bool,
    words: Vec<String>,
    steps: Vec<Step>,
}

impl Planner<'_> {
    fn apply_rules(&mut self) -> Result<(), Rejection> {
        let file = self.settings.file();
        if self.request.is_start() && !file.is_empty() && !self.container.exists(file) {
            self.steps.push(Step::ExplainMissingFile { path: file.to_owned() });
        }
        if self.is_stock {
            stock::drop_kraft_settings(&mut self.settings, &mut self.words, &mut self.steps);
        }
        let directories = directories::without_rules(&self.settings);
        if directories.predate(RULES_MARK) {
            return self.continue_without_rules(&directories);
        }

        for prefix in [OF_FIRST_PROCESS, OF_ENTRYPOINT, OF_SCRIPT] {
            self.restore_variables(prefix);
        }
        bitnami::read_files(&mut self.settings, &mut self.steps)?;
        let mounted = self.use_mounted_file();
        let initial_controllers = conventions::translate(&mut self.settings, mounted.is_some(), &mut self.steps);
        let directories = directories::choose(&mut self.settings, mounted.is_some(), &mut self.steps)?;
        let is_migrated = directories.come_from_kafka();
        self.translate_variables(is_migrated)?;
        if self.request.is_start() {
            self.check_data(&directories)?;
            self.steps.extend(topics::create(&self.settings));
        }
        for name in ["KAFKA_CREATE_TOPICS", "KAFKA_CREATE_TOPICS_SEPARATOR"] {
            self.settings.unset(name);
        }
        if is_migrated {
            self.reject_two_values()?;
        }
        self.pass_file(mounted, is_migrated);
        self.require_writable(&directories);
        if self.request.is_start() {
            self.prepare_directories(&directories, is_migrated, initial_controllers);
        }
        // Kafka's user could not write root's files after a rollback.
        let owner = directories.owner();
        if is_migrated && self.container.user().id == 0 && owner.user != 0 {
            let failure = format!("cannot become the owner of Kafka's data: {}", user_remedy(owner));
            self.steps.push(Step::SwitchUser { owner, failure });
        }
        Ok(())
    }

    /// A node whose data an image without these rules wrote has run on its variables alone. Leftovers of another image
    /// must not change its settings or its directories.
    fn continue_without_rules(&mut self, directories: &Directories) -> Result<(), Rejection> {
        if self.is_stock {
            stock::reject_other_data(self.settings.file(), directories)?;
        }
        directories::warn_of_kafkas_data(self.container, directories, &mut self.steps);
        volumes::warn_of_unused_volume(self.container, directories, &self.settings.node_id(), &mut self.steps);
        // In those images, Kafka's tools were links to the program, so no shell dropped variables.
        if self.request.script.contains("/bin/") {
            self.restore_variables(OF_SCRIPT);
        }
        Ok(())
    }

    fn restore_variables(&mut self, prefix: &str) {
        for name in self.settings.names(|name| name.strip_prefix(prefix).is_some_and(|it| it.starts_with("KAFKA_"))) {
            let value = self.settings.raw(&name).to_owned();
            self.settings.unset(&name);
            self.settings.export(&name[prefix.len()..], &value);
        }
    }

    /// Returns the path of a mounted `server.properties`, unless the command line names a file.
    fn use_mounted_file(&mut self) -> Option<String> {
        if !self.settings.file().is_empty() {
            return None;
        }
        let path = bitnami::take_mounted_file(&mut self.settings, &mut self.steps)
            .or_else(|| MOUNTED_FILES.into_iter().find(|path| self.container.exists(path)).map(str::to_owned))?;
        self.settings.use_file(&path, None);
        Some(path)
    }

    fn translate_variables(&mut self, is_migrated: bool) -> Result<(), Rejection> {
        bitnami::check_extra_flags(&self.settings, is_migrated, &mut self.steps)?;
        bitnami::run_commands(&mut self.settings)?;
        secrets::translate(&mut self.settings, &mut self.steps)?;
        bitnami::secure_listeners(&mut self.settings, is_migrated, &mut self.steps)?;
        // The node would warn of it as an unknown setting.
        self.settings.unset("KAFKA_LOGS_DIRS");
        Ok(())
    }

    fn check_data(&mut self, directories: &Directories) -> Result<(), Rejection> {
        if self.is_stock {
            stock::reject_other_data(self.settings.file(), directories)?;
        }
        let node_id = self.settings.node_id();
        volumes::warn_of_unused_volume(self.container, directories, &node_id, &mut self.steps);
        volumes::track_anonymous_volume(self.container, directories, &node_id, &mut self.steps)
    }

    /// Here `KAFKA_CFG_NAME` takes precedence over `KAFKA_NAME`. In Kafka's images it is mostly the other way round.
    fn reject_two_values(&self) -> Result<(), Rejection> {
        for name in self.settings.names(|name| name.starts_with("KAFKA_CFG_")) {
            let plain = name.replacen("_CFG", "", 1);
            if !["", OWN, self.settings.value(&name)].contains(&self.settings.value(&plain)) {
                return Err(Rejection(format!("{name} and {plain} differ: remove the one that Kafka did not use")));
            }
        }
        Ok(())
    }

    /// With a file, even an empty one, a listener without a host is advertised under the container's name, as Kafka
    /// did. Without variables, Apache's image advertised localhost, which is what the program does without a file.
    fn pass_file(&mut self, mounted: Option<String>, is_migrated: bool) {
        let has_variables = !self.settings.variable("PROCESS_ROLES").is_empty();
        let needs_empty_file = is_migrated && has_variables && self.settings.file().is_empty();
        if self.request.command != "kafka-storage" {
            self.words.extend(mounted.or_else(|| needs_empty_file.then(|| "/dev/null".to_owned())));
        }
    }

    /// Checks that the user can write the data directory if another user owns it. The node itself reports all other
    /// reasons why a directory is not writable.
    fn require_writable(&mut self, directories: &Directories) {
        let user = self.container.user().id;
        let owner = directories.owner();
        if user == 0 || user == owner.user || self.request.is_check() {
            return;
        }
        let (directory, name) = match directories.first_with_data() {
            Some(directory) => (directory, "meta.properties"),
            None => (directories.first(), ".lock"),
        };
        let failure = format!("user {user} cannot write {directory}: {}", user_remedy(owner));
        self.steps.push(Step::RequireWritable { directory: directory.to_owned(), name, failure });
    }

    fn prepare_directories(
        &mut self,
        directories: &Directories,
        is_migrated: bool,
        initial_controllers: Option<String>,
    ) {
        if !is_migrated {
            directories.mark(&mut self.steps);
        }
        if self.request.is_check() {
            return;
        }
        stock::update_marks(self.container, directories, self.is_stock, &mut self.steps);
        if let Some(controllers) = initial_controllers.filter(|_| !is_migrated && directories.first_joined().is_none())
        {
            self.steps.push(Step::StoreInitialControllers {
                controllers,
                node_id: self.settings.node_id(),
                log_dirs: self.settings.get("log.dirs"),
                metadata_dir: self.settings.get("metadata.log.dir"),
                file: self.settings.file().to_owned(),
            });
        }
    }
}

fn user_remedy(Owner { user, group }: Owner) -> String {
    format!("give the container the line user: \"{user}:{group}\" (docker run --user {user}:{group})")
}
