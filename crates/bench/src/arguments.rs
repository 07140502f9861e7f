use std::error::Error;
use std::fmt::Display;
use std::str::FromStr;

use crate::Result;

/// The words after a benchmark's name. Take options and flags first, then positional arguments, and
/// call [`finish`](Self::finish) before measuring anything.
pub struct Arguments {
    usage: String,
    words: Vec<String>,
}

impl Arguments {
    pub fn new(usage: String, words: &[String]) -> Arguments {
        Arguments { usage, words: words.to_vec() }
    }

    /// Takes `NAME VALUE`. If it is given several times, the last one counts.
    pub fn option<T: FromStr<Err: Display>>(&mut self, name: &str, default: T) -> Result<T> {
        let mut value = default;
        while let Some(at) = self.words.iter().position(|word| word == name) {
            self.words.remove(at);
            value = self.take(at, name)?;
        }
        Ok(value)
    }

    /// Takes a word that stands alone, and returns whether it was given.
    pub fn flag(&mut self, name: &str) -> bool {
        self.words.extract_if(.., |word| word == name).count() > 0
    }

    /// Takes the next positional argument, which must be there.
    pub fn required<T: FromStr<Err: Display>>(&mut self, name: &str) -> Result<T> {
        self.take(0, name)
    }

    /// Takes the next positional argument, if there is one.
    pub fn optional<T: FromStr<Err: Display>>(&mut self, name: &str, default: T) -> Result<T> {
        if self.words.is_empty() { Ok(default) } else { self.take(0, name) }
    }

    /// Takes all words that are left.
    pub fn rest(&mut self) -> Vec<String> {
        std::mem::take(&mut self.words)
    }

    /// Fails with `rule` and the usage unless the rule holds.
    pub fn check(&self, holds: bool, rule: &str) -> Result {
        if holds { Ok(()) } else { Err(self.error(rule)) }
    }

    /// Fails if a word has not been taken.
    pub fn finish(self) -> Result {
        self.words.first().map_or(Ok(()), |word| Err(self.error(&format!("unexpected argument {word}"))))
    }

    fn take<T: FromStr<Err: Display>>(&mut self, at: usize, name: &str) -> Result<T> {
        self.check(at < self.words.len(), &format!("{name} needs a value"))?;
        let word = self.words.remove(at);
        word.parse().map_err(|error| self.error(&format!("{name} cannot be {word}: {error}")))
    }

    fn error(&self, problem: &str) -> Box<dyn Error> {
        format!("{problem}\nusage: cargo xtask bench {}", self.usage).into()
    }
}
