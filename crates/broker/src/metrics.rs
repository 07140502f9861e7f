use std::sync::OnceLock;
use std::time::Duration;

use raftsman_protocol::{AnyMessage, ApiKey};
use raftsman_types::{Counter, ErrorCode, Histogram};

use crate::clients::is_routine;

/// Latencies and errors of completed requests, by API.
#[derive(Debug)]
pub struct RequestMetrics {
    /// Indexed by `ApiKey as usize`.
    apis: Box<[ApiMetrics]>,
}

#[derive(Debug, Default)]
struct ApiMetrics {
    /// The time from the start of each request to its response, including waits.
    times: Histogram,
    /// One counter for each entry of [`ErrorCode::ALL`]. Allocated at the API's first error.
    errors: OnceLock<Box<[Counter]>>,
}

impl Default for RequestMetrics {
    fn default() -> RequestMetrics {
        RequestMetrics { apis: ApiKey::ALL.iter().map(|_| ApiMetrics::default()).collect() }
    }
}

impl RequestMetrics {
    /// Records a request's latency, and the errors in its response, if any. Returns the first that is not routine.
    pub fn record_request(&self, key: ApiKey, took: Duration, response: Option<&dyn AnyMessage>) -> Option<ErrorCode> {
        let api = self.apis.get(key as usize);
        api.inspect(|api| api.times.record(took));
        let mut first = None;
        if let Some(response) = response {
            response.for_each_error(&mut |code| {
                if code != ErrorCode::None.code() {
                    let error = ErrorCode::from_code(code);
                    api.inspect(|api| api.count_error(error));
                    first = first.or(Some(error).filter(|error| !is_routine(*error)));
                }
            });
        }
        first
    }

    /// Returns the request latency histogram of each API that has been used.
    pub fn times(&self) -> impl Iterator<Item = (ApiKey, &Histogram)> {
        let all = ApiKey::ALL.iter().copied().zip(self.apis.iter().map(|api| &api.times));
        all.filter(|(_, times)| times.counts().iter().any(|count| *count > 0))
    }

    /// How often each API returned each error. A response may contain several errors.
    pub fn errors(&self) -> impl Iterator<Item = (ApiKey, ErrorCode, u64)> {
        let all = ApiKey::ALL.iter().copied().zip(&self.apis);
        all.filter_map(|(key, api)| Some((key, api.errors.get()?))).flat_map(|(key, errors)| {
            let counted = ErrorCode::ALL.iter().copied().zip(errors.iter().map(Counter::get));
            counted.filter(|(_, count)| *count > 0).map(move |(error, count)| (key, error, count))
        })
    }
}

impl ApiMetrics {
    fn count_error(&self, error: ErrorCode) {
        let errors = self.errors.get_or_init(|| ErrorCode::ALL.iter().map(|_| Counter::default()).collect());
        // Error codes are consecutive, so a code's distance from the first code is its index.
        let index = usize::try_from(error.code() - ErrorCode::ALL[0].code()).unwrap_or(0);
        if let Some(counter) = errors.get(index) {
            counter.add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::fetch::{FetchResponse, FetchableTopicResponse, PartitionData};

    use super::*;

    #[test]
    fn every_error_in_a_response_is_counted() {
        let partition = |error: ErrorCode| PartitionData { error_code: error.code(), ..Default::default() };
        let partitions = vec![
            partition(ErrorCode::NotLeaderOrFollower),
            partition(ErrorCode::None),
            partition(ErrorCode::NotLeaderOrFollower),
            partition(ErrorCode::UnknownServerError),
        ];
        let topic = FetchableTopicResponse { partitions, ..Default::default() };
        let response = FetchResponse { responses: vec![topic], ..Default::default() };
        let metrics = RequestMetrics::default();
        metrics.record_request(ApiKey::Fetch, Duration::from_millis(3), Some(&response));
        metrics.record_request(ApiKey::Produce, Duration::from_millis(1), None);
        let errors: Vec<_> = metrics.errors().collect();
        let expected =
            [(ApiKey::Fetch, ErrorCode::UnknownServerError, 1), (ApiKey::Fetch, ErrorCode::NotLeaderOrFollower, 2)];
        assert_eq!(errors, expected);
        let used: Vec<_> = metrics.times().map(|(key, times)| (key, times.total().as_millis())).collect();
        assert_eq!(used, [(ApiKey::Produce, 1), (ApiKey::Fetch, 3)]);
    }
}
