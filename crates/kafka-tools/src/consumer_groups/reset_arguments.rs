use std::path::PathBuf;
use std::time::SystemTime;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_client::OffsetAt;
use raftsman_schemas::readable::parse_datetime;
use raftsman_settings::syntax::parse_duration;
use raftsman_types::WallTime;

/// The flags that say where `--reset-offsets` moves the offsets of a group.
#[derive(Debug, Clone, Default, Args)]
pub struct ResetArguments {
    /// Only show what --reset-offsets would do.
    #[arg(long)]
    pub dry_run: bool,
    /// Apply the offset reset.
    #[arg(long)]
    pub execute: bool,
    /// Print the offsets as CSV, for --from-file.
    #[arg(long)]
    pub export: bool,
    /// Reset to this offset.
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true)]
    pub to_offset: Option<i64>,
    /// Reset to the offsets in a CSV file: [group,]topic,partition,offset.
    #[arg(long, value_name = "FILE")]
    pub from_file: Option<PathBuf>,
    /// Reset to the first record at or after a time, such as 2024-05-17T08:30:00.000 (UTC unless a
    /// zone is given).
    #[arg(long, value_name = "TIME")]
    pub to_datetime: Option<String>,
    /// Reset to this duration before now, such as PT1H30M or P7D.
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true)]
    pub by_duration: Option<String>,
    /// Reset to the earliest offset.
    #[arg(long)]
    pub to_earliest: bool,
    /// Reset to the latest offset.
    #[arg(long)]
    pub to_latest: bool,
    /// Keep the committed offsets, for --export. Partitions without one use the latest offset.
    #[arg(long)]
    pub to_current: bool,
    /// Shift offsets forward by this number, or back if it is negative.
    #[arg(long, value_name = "RECORDS", allow_negative_numbers = true)]
    pub shift_by: Option<i64>,
}

/// Where offsets are moved to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// One offset for all.
    Offset(i64),
    /// An offset that is looked up in each log.
    Log(OffsetAt),
    /// The current offsets.
    Current,
    /// The current offsets plus this number.
    Shift(i64),
    /// The offsets in a file.
    File(PathBuf),
}

impl ResetArguments {
    /// The one target that the flags name.
    ///
    /// # Errors
    /// There is none, or there are several.
    pub fn target(&self) -> Result<Target, Failure> {
        let reject = |words: &str| Err(Failure::Usage(words.to_owned()));
        if self.dry_run && self.execute {
            return reject("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
        }
        let targets = [
            self.to_offset.map(Target::Offset),
            self.shift_by.map(Target::Shift),
            self.to_datetime.as_deref().map(time).transpose()?,
            self.by_duration.as_deref().map(duration).transpose()?,
            self.to_earliest.then_some(Target::Log(OffsetAt::Earliest)),
            self.to_latest.then_some(Target::Log(OffsetAt::Latest)),
            self.to_current.then_some(Target::Current),
            self.from_file.clone().map(Target::File),
        ];
        let mut targets = targets.into_iter().flatten();
        let (Some(target), None) = (targets.next(), targets.next()) else {
            return reject(
                "Option [reset-offsets] requires one of the following scenarios: [to-offset], [shift-by], \
                 [to-datetime], [by-duration], [to-earliest], [to-latest], [to-current], [from-file]",
            );
        };
        Ok(target)
    }
}

/// A target by `--to-datetime`.
///
/// # Errors
/// It is no time.
pub fn time(text: &str) -> Result<Target, Failure> {
    let wrong = || Failure::Usage(format!("--to-datetime {text:?}: expected a time like 2024-05-17T08:30:00.000"));
    Ok(Target::Log(OffsetAt::Time(parse_datetime(text).ok_or_else(wrong)?)))
}

/// A target by `--by-duration`.
///
/// # Errors
/// It is no duration.
pub fn duration(text: &str) -> Result<Target, Failure> {
    let wrong = || Failure::Usage(format!("--by-duration {text:?}: expected a duration like PT1H30M or P7D"));
    let now = WallTime::from(SystemTime::now()).0;
    Ok(Target::Log(OffsetAt::Time(now.saturating_sub(parse_duration(text).ok_or_else(wrong)?).max(0))))
}
