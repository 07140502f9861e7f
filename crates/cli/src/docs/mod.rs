//! `raftsman docs`: prints the manual, which is part of the binary so that every installation has it.

mod page;

use std::process::ExitCode;

pub use page::Page;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::say;
use raftsman_settings::syntax::similar;

const EXAMPLES: &str = "Examples:
  raftsman docs RaftsmanDiskFull          # what to do about an alert
  raftsman docs troubleshooting | less    # a page
  raftsman docs recovery lost-metadata    # a section of a page
  raftsman docs --search NOT_ENOUGH_REPLICAS";

/// `raftsman docs`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Arguments {
    /// An alert, a heading, or a page and optionally one of its headings. The default is the table of contents.
    #[arg(value_name = "NAME")]
    words: Vec<String>,
    /// Print the lines that contain all these words, ignoring case.
    #[arg(short, long, value_name = "TEXT", conflicts_with = "words", allow_hyphen_values = true)]
    search: Option<String>,
}

pub fn run(arguments: &Arguments, pages: &[Page]) -> Result<ExitCode, Failure> {
    let text = match (&arguments.search, arguments.words.join(" ").trim()) {
        (Some(text), _) => search(pages, text)?,
        (None, "") => format!("{}\n{EXAMPLES}", look_up(pages, "SUMMARY")?),
        (None, name) => look_up(pages, name)?,
    };
    say!("{}", text.trim());
    Ok(ExitCode::SUCCESS)
}

/// The page or section with this name. If several pages have such a section, returns all of them.
fn look_up(pages: &[Page], query: &str) -> Result<String, Failure> {
    let (path, title) = query.split_once([' ', '#']).unwrap_or((query, ""));
    let name = page::name_of(path);
    if let Some(text) = text_of(pages, name, title) {
        return Ok(text);
    }
    let sections = Vec::from_iter(pages.iter().filter_map(|page| Some(page.render(&page.section(query)?, pages))));
    if !sections.is_empty() {
        return Ok(sections.join("\n"));
    }
    let page = page_named(pages, name);
    let headings = pages.iter().flat_map(Page::lines).map(|line| line.heading);
    let mut names = Vec::from_iter(pages.iter().map(Page::name).chain(headings));
    names.dedup();
    let meant = page.map(Page::name).or_else(|| similar(query, names.iter().copied()));
    let is_typo = page.is_some() || meant.is_some_and(|meant| meant.starts_with(query));
    if let Some(found) = search(pages, query).ok().filter(|_| !is_typo) {
        return Ok(format!("No page or section is named {query}. These lines mention it:\n{found}"));
    }
    let tip = meant.map(|meant| format!("; did you mean {meant}?")).unwrap_or_default();
    Err(Failure::Message(format!(
        "the manual has no page, section or alert {query}{tip}\n\
         `raftsman docs` lists the pages, and `raftsman docs --search TEXT` searches them."
    )))
}

fn page_named<'a>(pages: &'a [Page], name: &str) -> Option<&'a Page> {
    // `security` and `SECURITY` are different pages.
    let page = pages.iter().find(|page| page.name() == name);
    page.or_else(|| pages.iter().find(|page| page.name().eq_ignore_ascii_case(name)))
}

/// A section of a page, or the whole page if `title` is empty.
fn text_of(pages: &[Page], name: &str, title: &str) -> Option<String> {
    let page = page_named(pages, name)?;
    let text = if title.is_empty() { page.text.to_owned() } else { page.section(title)? };
    Some(page.render(&text, pages))
}

/// The matching lines, each below the command that prints its section.
fn search(pages: &[Page], text: &str) -> Result<String, Failure> {
    let wanted = text.trim().to_lowercase();
    let mut found = String::new();
    for page in pages {
        let mut heading = None;
        for line in
            page.lines().filter(|line| wanted.split_whitespace().all(|word| line.text.to_lowercase().contains(word)))
        {
            if heading.replace(line.heading) != Some(line.heading) {
                found += &format!("\n{}\n", page.command(line.heading));
            }
            found += &format!("    {}\n", page.render(line.text.trim(), pages));
        }
    }
    if found.is_empty() {
        return Err(Failure::Message(format!("no line of the manual contains \"{text}\": try fewer words")));
    }
    Ok(found)
}
