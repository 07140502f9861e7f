//! The value of `leader.preferred.racks`.

/// The racks from which a topic's leaders should come, the best first. Racks in one inner list are equally good.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PreferredRacks(Vec<Vec<String>>);

impl PreferredRacks {
    /// Commas order the racks, and `+` joins equal ones.
    pub fn parse(text: &str) -> PreferredRacks {
        let equals = |text: &str| {
            Vec::from_iter(text.split('+').map(str::trim).filter(|rack| !rack.is_empty()).map(str::to_owned))
        };
        PreferredRacks(text.split(',').map(equals).filter(|racks| !racks.is_empty()).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn racks(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flatten().map(String::as_str)
    }

    /// Less is better. An unlisted rack, or none, comes last.
    pub fn rank(&self, rack: Option<&str>) -> usize {
        self.0.iter().take_while(|equals| equals.iter().all(|listed| Some(&**listed) != rack)).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn racks_rank_in_the_order_of_the_list() {
        let preferred = PreferredRacks::parse(" a + b,, c,a");
        assert_eq!([Some("a"), Some("b"), Some("c"), Some("d"), None].map(|it| preferred.rank(it)), [0, 0, 1, 3, 3]);
        assert!(PreferredRacks::parse(" , + ").is_empty());
    }
}
