//! Regular expressions, matched within a budget of steps and of memory.
//!
//! Most patterns become an automaton, which takes linear time. Lookarounds and backreferences need
//! backtracking. Long repetitions try backtracking first: the automaton of `\p{L}{1,255}` takes
//! 12 MB, whereas a backtracking matcher keeps a counter.

mod translation;

use std::sync::Arc;

use self::translation::{Size, Spelling, Translation};
use super::budget::{Budget, GaveUp};
use super::clip;
use crate::cache::Cache;

const MAX_PATTERN_BYTES: usize = 4096;

/// For one compiled pattern.
pub(super) const MAX_PATTERN_MEMORY: usize = 24 << 20;
/// For the states that a matcher builds while it searches.
pub(super) const DFA_BYTES: usize = 64 << 10;
const MEMORY_PER_AUTOMATON: usize = 96 << 10;
const MEMORY_PER_STATE: usize = 220;
const MEMORY_COMPILED_PER_STEP: usize = 512;

/// If repetitions add more than this to an automaton, they are counted instead.
const MAX_ADDED_STATES: usize = 4000;
const MAX_ADDED_POSITIONS: usize = 400;

/// The matcher does not report how often it backtracked, so a match is tried with growing limits.
const BACKTRACK_LIMITS: [usize; 6] = [16, 128, 1024, 8192, 65_536, 524_288];
/// Backtracking may take this many more steps than the automaton, so that short texts build no automaton.
const SHORT_MATCH_STEPS: usize = 64;
/// A backtracking matcher takes up to 100 bytes for each byte of the text, and keeps them.
const MAX_BACKTRACKED_BYTES: usize = 256 << 10;
const MAX_BYTES_FOR_CACHED_MATCHER: usize = 1024;

/// By the pattern's text and the backtrack limit. Versions of a schema share their patterns.
static MATCHERS: Cache<(Arc<str>, Option<usize>), Arc<Matcher>> = Cache::new(32 << 20);

enum Matcher {
    Linear(regex::Regex),
    Backtracking(Box<fancy_regex::Regex>),
}

/// The text determines all other fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    text: Arc<str>,
    size: Size,
    spelling: Spelling,
    has_word_boundary: bool,
    /// `None` if no automaton can express the pattern, or if the automaton is too large.
    automaton_memory: Option<usize>,
    backtracking_memory: usize,
}

impl Pattern {
    /// Checks the syntax, and compiles nothing.
    pub(super) fn new(text: &str) -> Result<Self, String> {
        if text.len() > MAX_PATTERN_BYTES {
            return Err(format!("it is longer than {MAX_PATTERN_BYTES} bytes"));
        }
        let (found, size) = Translation::of(text, Spelling::default())?;
        let counts = size.states > found.written.states + MAX_ADDED_STATES
            || size.positions > found.written.positions + MAX_ADDED_POSITIONS;
        let spelling =
            Spelling { backtracks: counts || found.fancy_parts > 0, counts, captures: found.has_backreference };
        let states = if counts { found.written.states } else { size.states };
        // A backtracking matcher has an automaton for each plain part of the pattern.
        let parts = if spelling.backtracks { found.written.positions } else { 0 };
        let as_automaton = MEMORY_PER_STATE.saturating_mul(size.states).saturating_add(MEMORY_PER_AUTOMATON);
        Ok(Self {
            text: text.into(),
            size,
            spelling,
            has_word_boundary: found.has_word_boundary,
            automaton_memory: (found.fancy_parts == 0 && as_automaton <= MAX_PATTERN_MEMORY).then_some(as_automaton),
            backtracking_memory: MEMORY_PER_AUTOMATON * (1 + found.fancy_parts + parts / 8) + MEMORY_PER_STATE * states,
        })
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// An upper estimate for [`for_names`](Self::for_names) when it is compiled.
    pub(super) fn memory(&self) -> usize {
        self.memory_as(self.backtracks_names())
    }

    fn memory_as(&self, backtracks: bool) -> usize {
        self.automaton_memory.filter(|_| !backtracks).unwrap_or(self.backtracking_memory)
    }

    fn backtracks_names(&self) -> bool {
        self.automaton_memory.is_none() || self.has_word_boundary
    }

    fn automaton_steps(&self, text: &str) -> usize {
        1 + text.len().saturating_mul(self.size.positions.saturating_add(1)) / Budget::BYTES_PER_STEP
    }

    pub(super) fn matches(&self, text: &str, budget: &mut Budget) -> Result<bool, GaveUp> {
        let steps = 4 + self.automaton_steps(text);
        if self.spelling.backtracks {
            let spare =
                self.automaton_memory.and_then(|it| budget.0.checked_sub(steps + it / MEMORY_COMPILED_PER_STEP));
            let Some(spare) = spare else { return self.backtrack(text, MAX_BACKTRACKED_BYTES, budget) };
            // Nested repetitions backtrack exponentially. The automaton takes over when it is faster.
            if text.len() <= MAX_BACKTRACKED_BYTES
                && let Some(matches) =
                    self.backtrack_within((steps + SHORT_MATCH_STEPS).min(spare / 2), text, budget)?
            {
                return Ok(matches);
            }
        }
        budget.spend(steps)?;
        Ok(self.attempt(text, None, budget)? == Some(true))
    }

    /// The pattern as a key of `patternProperties`, which the `jsonschema` crate compiles with `fancy-regex`.
    pub(super) fn for_names(&self) -> Result<String, GaveUp> {
        self.translated(self.backtracks_names())
    }

    /// Spends what it takes to match a name against [`for_names`](Self::for_names).
    pub(super) fn charge_name(&self, name: &str, budget: &mut Budget) -> Result<(), GaveUp> {
        if self.backtracks_names() {
            return self.backtrack(name, MAX_BYTES_FOR_CACHED_MATCHER, budget).map(drop);
        }
        budget.spend(self.automaton_steps(name))
    }

    fn backtrack(&self, text: &str, max_bytes: usize, budget: &mut Budget) -> Result<bool, GaveUp> {
        if text.len() > max_bytes {
            return Err(self.gave_up(&format!("needs backtracking, and the text has more than {max_bytes} bytes")));
        }
        self.backtrack_within(budget.0, text, budget)?.ok_or_else(|| self.gave_up("takes too many steps"))
    }

    /// `None` if an attempt would take more than `max_steps`.
    fn backtrack_within(&self, max_steps: usize, text: &str, budget: &mut Budget) -> Result<Option<bool>, GaveUp> {
        // Between two backtracks, each lookaround can scan the rest of the text once for each repetition around it.
        let scanned = text.len().saturating_pow(self.size.scans.max(1)) / 8;
        let per_backtrack = scanned.saturating_add(self.size.least).saturating_add(8);
        for limit in BACKTRACK_LIMITS {
            let steps = 1 + per_backtrack.saturating_mul(limit) / Budget::BYTES_PER_STEP;
            if steps > max_steps || budget.spend(steps).is_err() {
                break;
            }
            if let Some(matches) = self.attempt(text, Some(limit), budget)? {
                return Ok(Some(matches));
            }
        }
        Ok(None)
    }

    /// `None` if the backtrack limit is reached.
    fn attempt(&self, text: &str, limit: Option<usize>, budget: &mut Budget) -> Result<Option<bool>, GaveUp> {
        let key = (self.text.clone(), limit);
        let is_cached = limit.is_none() || text.len().max(self.size.least) <= MAX_BYTES_FOR_CACHED_MATCHER;
        let matcher = if is_cached && let Some(matcher) = MATCHERS.get(&key) {
            matcher
        } else {
            let memory = self.memory_as(limit.is_some());
            budget.spend(memory / MEMORY_COMPILED_PER_STEP)?;
            let matcher = Arc::new(self.compile(limit)?);
            if is_cached {
                MATCHERS.insert(key, matcher.clone(), memory);
            }
            matcher
        };
        Ok(match &*matcher {
            Matcher::Linear(regex) => Some(regex.is_match(text)),
            Matcher::Backtracking(regex) => regex.is_match(text).ok(),
        })
    }

    fn compile(&self, limit: Option<usize>) -> Result<Matcher, GaveUp> {
        let regex = self.translated(limit.is_some())?;
        let matcher = match limit {
            None => regex::RegexBuilder::new(&regex)
                .size_limit(MAX_PATTERN_MEMORY)
                .dfa_size_limit(DFA_BYTES)
                .build()
                .map(Matcher::Linear)
                .map_err(|it| it.to_string()),
            Some(limit) => fancy_regex::RegexBuilder::new(&regex)
                .backtrack_limit(limit)
                .delegate_dfa_size_limit(DFA_BYTES)
                .build()
                .map(|it| Matcher::Backtracking(Box::new(it)))
                .map_err(|it| it.to_string()),
        };
        matcher.map_err(|why| self.gave_up(&format!("cannot be compiled: {}", last_line(&why))))
    }

    fn translated(&self, backtracks: bool) -> Result<String, GaveUp> {
        if self.memory_as(backtracks) > MAX_PATTERN_MEMORY {
            return Err(self.gave_up(&format!("would take more than {} MiB of memory", MAX_PATTERN_MEMORY >> 20)));
        }
        let spelling = if backtracks { Spelling { backtracks, ..self.spelling } } else { Spelling::default() };
        Ok(Translation::of(&self.text, spelling).map_err(GaveUp)?.0.out)
    }

    fn gave_up(&self, why: &str) -> GaveUp {
        GaveUp(format!("the pattern {} {why}", clip(&self.text)))
    }

    /// Whether both are anchored and begin with different letters, as `^s_` and `^i_` do.
    pub(super) fn excludes(&self, other: &Self) -> bool {
        self.prefix().bytes().zip(other.prefix().bytes()).any(|(ours, theirs)| ours != theirs)
    }

    fn prefix(&self) -> &str {
        let Some(rest) = self.text.strip_prefix('^').filter(|rest| !rest.contains('|')) else { return "" };
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != '-').unwrap_or(rest.len());
        let last_is_optional = rest[end..].starts_with(['?', '*', '{']);
        &rest[..end.saturating_sub(usize::from(last_is_optional))]
    }
}

/// The lines before it quote the translation, which the user has not written.
fn last_line(error: &str) -> &str {
    error.lines().last().unwrap_or_default().trim_start_matches("error: ")
}
