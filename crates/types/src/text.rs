//! Lists and plurals in messages.

/// `a, b and 3 more`, with at most `max_shown` names.
pub fn listed(names: impl IntoIterator<Item = impl ToString>, max_shown: usize) -> String {
    let mut names = names.into_iter().fuse();
    let mut shown = Vec::new();
    for name in names.by_ref().take(max_shown) {
        shown.push(name.to_string());
    }
    listed_of(&shown, shown.len() + names.count())
}

/// Like [`listed`], for a caller that has kept only the first of `total` names.
pub fn listed_of(shown: &[String], total: usize) -> String {
    match total.saturating_sub(shown.len()) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// The suffix of a regular noun for this count.
pub fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_abbreviated() {
        assert_eq!([0, 2, 5].map(|count| listed(0..count, 2)), ["", "0, 1", "0, 1 and 3 more"]);
    }
}
