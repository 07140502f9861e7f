//! Divides a list of checks among several machines.

use std::str::FromStr;

/// The Kth of N parts of a list, written `K/N`.
#[derive(Debug, Clone, Copy)]
pub struct Shard {
    number: usize,
    count: usize,
}

impl Shard {
    /// Takes every Nth item, because neighbors tend to be equally slow. The order must be the same on all machines.
    pub fn select<T>(self, items: Vec<T>) -> Vec<T> {
        items.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}

impl FromStr for Shard {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Shard, Self::Err> {
        text.split_once('/')
            .and_then(|(number, count)| Some(Shard { number: number.parse().ok()?, count: count.parse().ok()? }))
            .filter(|shard| (1..=shard.count).contains(&shard.number))
            .ok_or("expected K/N with K from 1 to N, such as 2/4")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_item_is_in_one_shard() {
        let select = |text: &str| text.parse::<Shard>().unwrap().select(vec![1, 2, 3, 4]);
        assert_eq!(["1/3", "2/3", "3/3"].map(select), [vec![1, 4], vec![2], vec![3]]);
    }

    #[test]
    fn a_shard_that_does_not_exist_is_rejected() {
        for text in ["0/3", "4/3", "1/0", "1", "a/b"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }
}
