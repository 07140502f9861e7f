use std::path::{Path, PathBuf};

use super::{Shape, Value};
use crate::syntax::elements;

/// The log directories that get no new replicas (KIP-1066).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CordonedLogDirs {
    /// The value `*`.
    All,
    Listed(Vec<PathBuf>),
}

impl CordonedLogDirs {
    pub fn parse(value: &str) -> CordonedLogDirs {
        let mut listed: Vec<PathBuf> = Vec::new();
        for element in elements(value) {
            if element == "*" {
                return CordonedLogDirs::All;
            }
            let path = normalized(Path::new(element));
            if !listed.contains(&path) {
                listed.push(path);
            }
        }
        CordonedLogDirs::Listed(listed)
    }

    pub fn contains(&self, log_dir: &Path) -> bool {
        match self {
            CordonedLogDirs::All => true,
            CordonedLogDirs::Listed(listed) => listed.contains(&normalized(log_dir)),
        }
    }

    /// Whether all directories of the other value are also in this one.
    pub fn includes(&self, other: &CordonedLogDirs) -> bool {
        match (self, other) {
            (CordonedLogDirs::All, _) => true,
            (CordonedLogDirs::Listed(_), CordonedLogDirs::All) => false,
            (CordonedLogDirs::Listed(listed), CordonedLogDirs::Listed(others)) => {
                others.iter().all(|path| listed.contains(path))
            }
        }
    }

    /// The first path that is none of these directories.
    pub fn unknown<'a>(&self, log_dirs: impl Iterator<Item = &'a PathBuf>) -> Option<&Path> {
        let CordonedLogDirs::Listed(listed) = self else { return None };
        let known: Vec<PathBuf> = log_dirs.map(|path| normalized(path)).collect();
        listed.iter().find(|path| !known.contains(path)).map(PathBuf::as_path)
    }
}

/// The path without differences that do not matter, such as a slash at the end.
fn normalized(path: &Path) -> PathBuf {
    path.components().collect()
}

impl Value for CordonedLogDirs {
    const SHAPE: Shape = Shape::List;

    fn from_text(text: &str) -> Option<CordonedLogDirs> {
        Some(CordonedLogDirs::parse(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_are_compared_as_paths() {
        let cordoned = CordonedLogDirs::parse(" /a/ ,/b,/a");
        assert_eq!(cordoned, CordonedLogDirs::Listed(vec!["/a".into(), "/b".into()]));
        assert!(cordoned.contains(Path::new("/a")) && cordoned.contains(Path::new("/b/")));
        assert!(!cordoned.contains(Path::new("/c")));
        let known = ["/a", "/c"].map(PathBuf::from);
        assert_eq!(cordoned.unknown(known.iter()), Some(Path::new("/b")));
        assert_eq!(CordonedLogDirs::parse(""), CordonedLogDirs::Listed(Vec::new()));
        let all = CordonedLogDirs::parse("*");
        assert!(all.contains(Path::new("/any")) && all.includes(&cordoned) && !cordoned.includes(&all));
        assert!(cordoned.includes(&CordonedLogDirs::parse("/b/")) && !cordoned.includes(&CordonedLogDirs::parse("/c")));
    }
}
