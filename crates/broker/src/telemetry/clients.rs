use std::collections::HashMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_metadata::{ConfigResourceType, MetadataImage};
use raftsman_records::{Compression, decompress};
use raftsman_settings::{ClientTrait, MetricsSubscription};
use raftsman_types::{ErrorCode, Uuid};

use super::otlp::{Point, decode};
use crate::steering::Software;

/// Kafka's `telemetry.max.bytes`.
pub const MAX_REPORT_BYTES: usize = 1 << 20;
/// How often a client repeats GetTelemetrySubscriptions while no subscription matches the client.
const UNWANTED_INTERVAL: Duration = Duration::from_secs(300);
/// The maximum number of clients whose reports are kept. The oldest report is evicted first.
const MAX_CLIENTS: usize = 1_000;
/// The maximum number of data points kept for one client.
const MAX_POINTS: usize = 1_000;
/// A client's report expires after this many push intervals.
const MAX_MISSED: u32 = 3;

/// A client that reports metrics. Its attributes determine which metrics subscriptions apply to it.
#[derive(Debug, Clone)]
pub struct ReportingClient {
    pub instance_id: Uuid,
    pub client_id: Arc<str>,
    pub software: Software,
    pub source_address: Arc<str>,
    pub source_port: Arc<str>,
}

impl ReportingClient {
    /// Returns the instance ID to assign to a new client. librdkafka gets the zero ID until a subscription matches,
    /// because librdkafka prints a line to standard error when it gets a nonzero ID. All other clients get a nonzero
    /// ID, which the Java client requires.
    pub fn first_id(&self, wanted: &Subscription) -> Uuid {
        if self.software.library.prints_instance_id && wanted.metrics.is_empty() {
            Uuid::ZERO
        } else {
            self.instance_id
        }
    }
}

/// The metrics that a client should push, and the push interval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// The subscription ID, which changes with the requested metrics and the interval.
    pub id: i32,
    pub interval: Duration,
    /// The name prefixes of the metrics to push. An empty list means no metrics, and a single empty prefix means all
    /// metrics.
    pub metrics: Vec<Arc<str>>,
}

impl Subscription {
    /// Merges all subscriptions that match a client.
    pub fn of(image: &MetadataImage, client: &ReportingClient) -> Subscription {
        let instance_id = client.instance_id.to_string();
        let about = |wanted| match wanted {
            ClientTrait::InstanceId => instance_id.as_str(),
            ClientTrait::ClientId => &client.client_id,
            ClientTrait::SoftwareName => &client.software.name,
            ClientTrait::SoftwareVersion => &client.software.version,
            ClientTrait::SourceAddress => &client.source_address,
            ClientTrait::SourcePort => &client.source_port,
        };
        let all =
            image.configs_of(ConfigResourceType::ClientMetrics).map(|(_, settings)| MetricsSubscription::of(settings));
        let wanted: Vec<MetricsSubscription> =
            all.filter(|wanted| !wanted.metrics.is_empty() && wanted.matches(about)).collect();
        let interval = wanted.iter().map(|wanted| wanted.interval).min().unwrap_or(UNWANTED_INTERVAL);
        let mut metrics: Vec<Arc<str>> = wanted.into_iter().flat_map(|wanted| wanted.metrics).collect();
        metrics.sort();
        metrics.dedup();
        if metrics.iter().any(|name| &**name == "*") {
            // Clients before Kafka 4 do not understand `*`, so send the empty prefix, which matches all metrics.
            metrics = vec!["".into()];
        }
        let mut hasher = DefaultHasher::new();
        (&metrics, interval, client.instance_id).hash(&mut hasher);
        Subscription { id: hasher.finish() as i32, interval, metrics }
    }
}

/// The metrics that a client pushed most recently.
#[derive(Debug, Clone)]
pub struct Reports {
    pub client_id: Arc<str>,
    pub points: Arc<[Point]>,
}

#[derive(Debug)]
struct Reported {
    reports: Reports,
    bytes: usize,
    at: Instant,
    /// When the report expires.
    until: Instant,
}

/// The metrics that clients have sent to this broker.
#[derive(Debug)]
pub struct ClientMetrics {
    max_bytes: usize,
    clients: Mutex<HashMap<Uuid, Reported>>,
}

impl ClientMetrics {
    /// Creates a store that evicts the oldest reports beyond about `max_bytes`.
    pub fn new(max_bytes: usize) -> ClientMetrics {
        ClientMetrics { max_bytes, clients: Mutex::default() }
    }

    /// Stores a client's report, or forgets the client if it is terminating.
    ///
    /// # Errors
    /// The subscription ID is stale, or the report is invalid or too large.
    pub fn push(
        &self,
        client: &ReportingClient,
        wanted: &Subscription,
        (subscription_id, is_last): (i32, bool),
        (compression, report): (i8, &Bytes),
    ) -> Result<(), ErrorCode> {
        if client.instance_id.is_zero() {
            return Err(ErrorCode::InvalidRequest);
        }
        if subscription_id != wanted.id {
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        if report.len() > MAX_REPORT_BYTES {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        let codec = u8::try_from(compression).ok().and_then(Compression::from_id);
        let codec = codec.ok_or(ErrorCode::UnsupportedCompressionType)?;
        if wanted.metrics.is_empty() {
            // No subscription asks for this report.
            return Ok(());
        }
        // Limit the decompressed size too, because metrics compress well.
        let plain = decompress(codec, report, 8 * MAX_REPORT_BYTES).map_err(|_| ErrorCode::InvalidRecord)?;
        let points = decode(plain, MAX_POINTS).map_err(|_| ErrorCode::InvalidRecord)?;
        if is_last {
            self.clients.lock().remove(&client.instance_id);
        } else {
            self.keep(client, wanted.interval, points);
        }
        Ok(())
    }

    fn keep(&self, client: &ReportingClient, interval: Duration, points: Vec<Point>) {
        let now = Instant::now();
        let mut clients = self.clients.lock();
        clients.retain(|id, reported| reported.until > now && *id != client.instance_id);
        let bytes = client.client_id.len() + points.iter().map(Point::bytes).sum::<usize>();
        let mut total = bytes + clients.values().map(|reported| reported.bytes).sum::<usize>();
        while (clients.len() >= MAX_CLIENTS || total > self.max_bytes)
            && let Some((&oldest, reported)) = clients.iter().min_by_key(|(_, reported)| reported.at)
        {
            total -= reported.bytes;
            clients.remove(&oldest);
        }
        let reports = Reports { client_id: client.client_id.clone(), points: points.into() };
        clients.insert(client.instance_id, Reported { reports, bytes, at: now, until: now + interval * MAX_MISSED });
    }

    /// The latest report of each live client, by instance ID.
    pub fn reports(&self) -> Vec<(Uuid, Reports)> {
        let now = Instant::now();
        let mut clients = self.clients.lock();
        clients.retain(|_, reported| reported.until > now);
        clients.iter().map(|(id, reported)| (*id, reported.reports.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::ConfigResource;

    use super::super::otlp::tests::report;
    use super::*;

    fn client(id: &str) -> ReportingClient {
        let text = Arc::<str>::from;
        ReportingClient {
            instance_id: Uuid([3; 16]),
            client_id: text(id),
            software: Software::new("librdkafka", "2.11"),
            source_address: text("127.0.0.1"),
            source_port: text("4711"),
        }
    }

    fn wanting(subscriptions: &[&[(&str, &str)]]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (number, settings) in subscriptions.iter().enumerate() {
            let name = number.to_string().into();
            let resource = ConfigResource { resource_type: ConfigResourceType::ClientMetrics, name };
            let settings = settings.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            image.configs.insert(resource, Arc::new(settings));
        }
        image
    }

    #[test]
    fn librdkafka_gets_an_id_only_when_metrics_are_wanted_of_it() {
        let gets_id = |name: &str, version: &str, image: &MetadataImage| {
            let client = ReportingClient { software: Software::new(name, version), ..client("app") };
            !client.first_id(&Subscription::of(image, &client)).is_zero()
        };
        let (nothing, all) = (wanting(&[]), wanting(&[&[("metrics", "*")]]));
        for (name, version) in [("librdkafka", "2.11"), ("confluent-kafka-go", "2.11"), ("ruby", "1-librdkafka-2.11")] {
            assert!(!gets_id(name, version, &nothing) && gets_id(name, version, &all), "{name}");
        }
        assert!(gets_id("apache-kafka-java", "4.1.0", &nothing));
    }

    #[test]
    fn subscriptions_add_up() {
        let image = wanting(&[
            &[("metrics", "b.,a."), ("interval.ms", "5000")],
            &[("metrics", "a.,c."), ("interval.ms", "1000"), ("match", "client_id=app")],
            &[("interval.ms", "100")],
        ]);
        let of = |id| Subscription::of(&image, &client(id));
        let (app, other) = (of("app"), of("other"));
        assert_eq!(app.metrics, [Arc::from("a."), Arc::from("b."), Arc::from("c.")]);
        assert_eq!((app.interval, other.interval), (Duration::from_secs(1), Duration::from_secs(5)));
        assert_ne!(app.id, other.id);
        let everything = Subscription::of(&wanting(&[&[("metrics", "*")], &[("metrics", "a.")]]), &client("app"));
        assert_eq!(everything.metrics, [Arc::from("")]);
        assert_eq!(Subscription::of(&wanting(&[]), &client("app")).metrics, []);
    }

    #[test]
    fn only_wanted_reports_are_kept_and_only_within_the_memory_limit() {
        let metrics = ClientMetrics::new(100_000);
        for (image, kept) in [(wanting(&[]), 0), (wanting(&[&[("metrics", "*")]]), 3)] {
            for id in 1..10 {
                let client = ReportingClient { instance_id: Uuid([id; 16]), ..client(&"c".repeat(30_000)) };
                let wanted = Subscription::of(&image, &client);
                assert_eq!(metrics.push(&client, &wanted, (wanted.id, false), (0, &report())), Ok(()));
            }
            assert_eq!(metrics.reports().len(), kept);
        }
    }

    #[test]
    fn the_last_report_of_each_client_is_kept_until_it_says_goodbye() {
        let (metrics, client) = (ClientMetrics::new(usize::MAX), client("app"));
        let wanted = Subscription::of(&wanting(&[&[("metrics", "*")]]), &client);
        let push = |id, is_last, codec| metrics.push(&client, &wanted, (id, is_last), (codec, &report()));
        assert_eq!(push(wanted.id ^ 1, false, 0), Err(ErrorCode::UnknownSubscriptionId));
        assert_eq!(push(wanted.id, false, 9), Err(ErrorCode::UnsupportedCompressionType));
        assert_eq!(push(wanted.id, false, 4), Err(ErrorCode::InvalidRecord), "it is not compressed");
        assert_eq!(push(wanted.id, false, 0), Ok(()));
        assert_eq!(metrics.reports()[0].1.points.len(), 2);
        assert_eq!(push(wanted.id, true, 0), Ok(()));
        assert!(metrics.reports().is_empty());
    }
}
