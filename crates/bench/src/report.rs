/// Any error ends the program with its message.
pub type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// Prints a result. `aim` is empty if it has none.
pub fn figure(what: &str, measured: String, aim: &str) {
    let label = if aim.is_empty() { "" } else { "   aim " };
    println!("  {what:<62} {measured:>26}{label}{aim}");
}

/// There must be at least one value.
pub fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Formats the median of the values, with the least and the greatest.
pub fn spread(mut values: Vec<f64>, unit: &str) -> String {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => "nothing".into(),
        count => format!("{:.1} {unit} ({:.1}–{:.1})", values[count / 2], values[0], values[count - 1]),
    }
}

/// Formats the median of some ratios, with their quartiles. There must be at least one.
pub fn quartiles(mut ratios: Vec<f64>) -> String {
    ratios.sort_unstable_by(f64::total_cmp);
    let [low, median, high] = [1, 2, 3].map(|quarter| ratios[ratios.len() * quarter / 4]);
    format!("{median:.2} ({low:.2}–{high:.2})")
}
