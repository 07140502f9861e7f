//! `raftsman schemas`: checks and compares files with schemas by a registry's rules, and in
//! `remote` works with a registry.

mod imports;
mod remote;
mod subjects;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_cli_support::dialog::Format as Output;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::schema_registry::{LATEST, read_schema_file};
use raftsman_schemas::protobuf::{check_imports, imports_of};
use raftsman_schemas::registry::{Level, Reference, Subject};
use raftsman_schemas::{Format, Import, Incompatibility, InvalidSchema, Schema};
use serde_json::json;

use remote::{Destination, RegistryArguments};

/// The exit code if the command fails without a result. clap uses the same code for invalid arguments.
const EXIT_WITHOUT_RESULT: u8 = 2;

/// `raftsman schemas`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman schemas register order.avsc --subject orders-value
  raftsman schemas check order.avsc --subject orders-value
  raftsman schemas show orders-value
  raftsman schemas compatibility orders-value --set NONE
  raftsman schemas delete orders-value

Exit code: 0 on success, 1 if a check fails or the registry has no such schema, 2 on other errors.")]
pub struct SchemasArguments {
    #[command(subcommand)]
    action: Action,
    /// avro, protobuf or json. By default, inferred from the file extension: .avsc, .proto or
    /// .json.
    #[arg(long, global = true, value_parser = format)]
    format: Option<Format>,
    /// A referenced schema file; NAME defaults to its path. May be repeated; list dependencies
    /// first.
    #[arg(long = "reference", global = true, value_name = "[NAME=]FILE")]
    references: Vec<String>,
    /// A referenced schema in the registry; NAME defaults to the subject, and VERSION to the
    /// latest. May be repeated.
    #[arg(long, global = true, value_name = "[NAME=]SUBJECT[@VERSION]", value_parser = remote::reference)]
    registered: Vec<Reference>,
    /// Where a Protobuf file's imports are [default: its directory]. `register` registers those that --registered does
    /// not name, with their paths as subjects.
    #[arg(short = 'I', long, global = true, value_name = "DIRECTORY")]
    import_path: Vec<PathBuf>,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    registry: RegistryArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Check that each file is a valid schema.
    Check {
        /// Also check each file's compatibility with this subject in the registry.
        #[arg(long, value_parser = remote::subject)]
        subject: Option<Subject>,
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Check that the last file is compatible with the preceding versions.
    Compare {
        /// Compatibility level: BACKWARD, FORWARD or FULL check against the previous version; their
        /// _TRANSITIVE variants check against all.
        #[arg(long, default_value = "BACKWARD", value_parser = level)]
        level: Level,
        /// The versions, oldest first.
        #[arg(required = true, num_args = 2.., value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Register a schema under a subject, and print its ID.
    Register {
        /// The subject, such as orders-value for the values of the topic orders.
        #[arg(long, value_parser = remote::subject)]
        subject: Subject,
        /// Have the registry store the schema in its normal form.
        #[arg(long)]
        normalize: bool,
        file: PathBuf,
    },
    /// Print the registry's subjects, or the versions of one.
    List {
        #[arg(value_parser = remote::subject)]
        subject: Option<Subject>,
    },
    /// Print a schema of the registry.
    Show {
        /// The subject. With --id, it only selects the context.
        #[arg(required_unless_present = "id", value_parser = remote::subject)]
        subject: Option<Subject>,
        /// A version number, or latest (the default).
        #[arg(value_name = "VERSION", conflicts_with = "id", value_parser = remote::version)]
        number: Option<i32>,
        /// The schema ID.
        #[arg(long)]
        id: Option<i32>,
    },
    /// Delete a subject, or one of its versions. Existing records stay readable.
    Delete(subjects::Delete),
    /// Show or set which changes a subject accepts.
    Compatibility(subjects::Compatibility),
}

fn format(name: &str) -> Result<Format, &'static str> {
    Format::from_name(name).ok_or("expected avro, protobuf or json")
}

fn level(name: &str) -> Result<Level, String> {
    let expected = || format!("expected one of {}", Level::ALL.map(Level::name).join(", "));
    Level::from_name(&name.trim().replace('-', "_")).ok_or_else(expected)
}

pub fn run(arguments: &SchemasArguments) -> ExitCode {
    match reject_idle_flags(arguments).and_then(|()| respond(arguments)) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(failure) => {
            complain!("{failure}");
            ExitCode::from(EXIT_WITHOUT_RESULT)
        }
    }
}

fn reject_idle_flags(arguments: &SchemasArguments) -> Result<(), Failure> {
    let SchemasArguments { action, format, references, registered, registry, import_path, .. } = arguments;
    let why = match action {
        Action::Check { subject: None, .. } | Action::Compare { .. }
            if registry.are_given() || !registered.is_empty() =>
        {
            "this reads only files; `check --subject SUBJECT` asks a registry"
        }
        Action::Check { subject: Some(_), .. } | Action::Register { .. } if !references.is_empty() => {
            "a registry needs references to its own subjects: register the file of --reference, and name it with \
             --registered NAME=SUBJECT"
        }
        Action::List { .. } | Action::Show { .. } | Action::Delete(_) | Action::Compatibility(_)
            if format.is_some() || references.len() + registered.len() + import_path.len() > 0 =>
        {
            "--format, --reference, --registered and --import-path describe files, and this reads none"
        }
        _ => return Ok(()),
    };
    Err(Failure::Usage(why.to_owned()))
}

fn respond(arguments: &SchemasArguments) -> Result<bool, Failure> {
    let SchemasArguments { action, registered, registry, json, .. } = arguments;
    let output = Output { json: *json };
    block_on(async {
        match action {
            Action::Check { subject: None, files } => check(&Parser::new(arguments)?, files, output),
            Action::Compare { level, files } => compare(&Parser::new(arguments)?, *level, files, output),
            Action::Check { subject: Some(subject), files } => {
                let client = registry.client().await?;
                Destination::new(&client, subject, registered, Parser::new(arguments)?)
                    .await?
                    .check(files, output)
                    .await
            }
            Action::Register { subject, normalize, file } => {
                let client = registry.client().await?;
                let mut destination = Destination::new(&client, subject, registered, Parser::new(arguments)?).await?;
                Ok(destination.register_imports(file, output).await?
                    && destination.register(file, *normalize, output).await?)
            }
            Action::List { subject } => remote::list(&registry.client().await?, subject.as_ref(), output).await,
            Action::Show { subject, number, id } => {
                let subject = subject.clone().unwrap_or_default();
                remote::show(&registry.client().await?, &subject, number.unwrap_or(LATEST), *id, output).await
            }
            Action::Delete(arguments) => subjects::delete(&registry.client().await?, arguments, output).await,
            Action::Compatibility(arguments) => {
                subjects::compatibility(&registry.client().await?, arguments, output).await
            }
        }
    })
}

/// Prints whether a file has passed, as the `message` or as one line of JSON.
fn print_verdict(path: &Path, has_passed: bool, message: &str, output: Output) {
    if !output.json {
        return say!("{message}");
    }
    say!("{}", Output::json_line(&json!({ "file": path.to_string_lossy(), "passed": has_passed, "message": message })));
}

fn check(parser: &Parser, files: &[PathBuf], output: Output) -> Result<bool, Failure> {
    let mut are_valid = true;
    for path in files {
        let problem = parser.parse(path)?.err();
        are_valid &= problem.is_none();
        let valid = format!("{} is valid.", path.display());
        print_verdict(path, problem.is_none(), &problem.unwrap_or(valid), output);
    }
    Ok(are_valid)
}

fn compare(parser: &Parser, level: Level, files: &[PathBuf], output: Output) -> Result<bool, Failure> {
    let schemas = files.iter().map(|path| parser.parse(path)?.map_err(Failure::Message));
    let schemas = schemas.collect::<Result<Vec<Schema>, Failure>>()?;
    let last = files.len() - 1;
    let violations = level.check(&schemas[last], &Vec::from_iter((0..).zip(&schemas[..last])));
    let verdict = if violations.is_empty() { "is compatible." } else { "is not compatible:" };
    let mut message = format!("At level {}, {} {verdict}", level.name(), files[last].display());
    for versions in violations.chunk_by(|a, b| (a.version, a.new_is_reader) == (b.version, b.new_is_reader)) {
        let (new, old) = (files[last].display(), files[versions[0].version as usize].display());
        let (reader, writer) = if versions[0].new_is_reader { (new, old) } else { (old, new) };
        message += &format!("\n  The reader {reader} cannot read all that the writer {writer} writes:");
        for Incompatibility { rule, path, explanation } in versions.iter().map(|violation| &violation.problem) {
            message += &format!("\n    {path}{}{explanation} ({rule})", if path.is_empty() { "" } else { ": " });
        }
    }
    print_verdict(&files[last], violations.is_empty(), &message, output);
    Ok(violations.is_empty())
}

struct Parser {
    format: Option<Format>,
    /// Names and texts.
    references: Vec<(String, String)>,
    import_path: Vec<PathBuf>,
}

impl Parser {
    fn new(arguments: &SchemasArguments) -> Result<Parser, Failure> {
        let mut references: Vec<(String, String)> = Vec::new();
        for reference in &arguments.references {
            let unnamed = (reference.trim_start_matches("./"), reference.as_str());
            let (name, path) = reference.rsplit_once('=').unwrap_or(unnamed);
            let text = read_schema_file(Path::new(path))?;
            if references.iter().any(|earlier| earlier.0 == name && earlier.1 != text) {
                return Err(Failure::Usage(format!("two references are named {name}, but all files get the same")));
            }
            references.push((name.to_owned(), text));
        }
        Ok(Parser { format: arguments.format, references, import_path: arguments.import_path.clone() })
    }

    /// The inner error says why the file is no valid schema.
    fn parse(&self, path: &Path) -> Result<Result<Schema, String>, Failure> {
        let text = read_schema_file(path)?;
        let parsed = self.parse_text(path, &text)?;
        if parsed.is_ok() || !self.is_protobuf(path) {
            return Ok(parsed);
        }
        self.parse_with_imports(path, &text, &self.find_imports(path, &text)?)
    }

    /// `files` are the result of [`find_imports`](Self::find_imports).
    fn parse_with_imports(
        &self,
        path: &Path,
        text: &str,
        files: &[(String, String)],
    ) -> Result<Result<Schema, String>, Failure> {
        let references = [&self.references, files].concat();
        let is_missing =
            |name: &String| !imports::is_built_in(name) && references.iter().all(|(known, _)| known != name);
        let texts = files.iter().map(|(_, text)| text.as_str()).chain([text]);
        if texts.flat_map(imports_of).any(|name| is_missing(&name)) {
            complain!("--import-path names the directory of imported files, and --registered a subject that has one.");
        }
        Parser { references, format: Some(Format::Protobuf), import_path: Vec::new() }.parse_text(path, text)
    }

    fn is_protobuf(&self, path: &Path) -> bool {
        self.format.or_else(|| format_of(path)) == Some(Format::Protobuf)
    }

    /// The imported files that no reference names. By default, they are beside the file.
    fn find_imports(&self, path: &Path, text: &str) -> Result<Vec<(String, String)>, Failure> {
        let mut directories = self.import_path.clone();
        // The nearest directory above the file comes first, so that two versions each get their own imports.
        let whole = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let depth = |directory: &PathBuf| Some(whole(path).strip_prefix(whole(directory)).ok()?.components().count());
        directories.sort_by_key(|directory| depth(directory).unwrap_or(usize::MAX));
        if directories.is_empty() {
            directories.push(path.parent().unwrap_or(path).to_owned());
        }
        let is_known = |name: &str| self.references.iter().any(|(known, _)| known == name);
        let files = imports::find(text, &directories, &is_known)?;
        for (name, text) in &files {
            let mut holders = directories.iter().filter(|directory| directory.join(name).is_file());
            if holders.next().is_some_and(|first| depth(first).is_none()) {
                for other in holders {
                    if read_schema_file(&other.join(name))? != *text {
                        let remedy = "name only one, or put each file below its own import path";
                        return Err(Failure::Usage(format!(
                            "the import paths have different versions of {name}; {remedy}"
                        )));
                    }
                }
            }
        }
        Ok(files)
    }

    fn parse_text(&self, path: &Path, text: &str) -> Result<Result<Schema, String>, Failure> {
        let shown = path.display();
        let format = self.format.or_else(|| format_of(path)).ok_or_else(|| {
            Failure::Usage(format!(
                "cannot infer the format of {shown} from its extension: add --format avro, protobuf or json"
            ))
        })?;
        if format != Format::Protobuf && !self.import_path.is_empty() {
            let why = "--import-path is only for Protobuf; --reference and --registered name other references";
            return Err(Failure::Usage(why.to_owned()));
        }
        // A file that is a reference too would declare its messages twice.
        let imports = self.references.iter().take_while(|other| format != Format::Protobuf || other.1 != text);
        let imports = Vec::from_iter(imports.map(|(name, text)| Import { name, text }));
        let parsed = Schema::parse(format, text, &imports).and_then(|schema| match format {
            Format::Protobuf => check_imports(text, &imports).map(|()| schema).map_err(InvalidSchema),
            _ => Ok(schema),
        });
        Ok(parsed.map_err(|InvalidSchema(why)| {
            let is_avro = self.format.is_none() && Schema::parse(Format::Avro, text, &imports).is_ok();
            format!("{shown} is not valid: {why}{}", if is_avro { ". For Avro, add --format avro" } else { "" })
        }))
    }
}

fn format_of(path: &Path) -> Option<Format> {
    match path.extension()?.to_str()?.to_ascii_lowercase().as_str() {
        "avsc" => Some(Format::Avro),
        "proto" => Some(Format::Protobuf),
        "json" => Some(Format::Json),
        _ => None,
    }
}
