//! The validity periods on which a node's TLS connections depend.

use std::fmt;
use std::time::{Duration, SystemTime};

use crate::certificate::{Certificate, print_time, unix_time};
use crate::trust::Trust;

/// A certificate is reported as expiring soon during the last quarter of its lifetime, because automatic renewal
/// normally happens earlier. These constants are the maximum and minimum length of that period.
const MAX_NOTICE: Duration = Duration::from_secs(30 * 24 * 3600);
const MIN_NOTICE: Duration = Duration::from_secs(600);

/// A certificate and its validity period. It is displayed as "the certificate SUBJECT".
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Validity {
    pub subject: String,
    pub begins_at: SystemTime,
    pub expires_at: SystemTime,
    /// Whether this is the CA at the end of the chain. Nodes and Java ignore its dates, but OpenSSL does not.
    pub is_anchor: bool,
    /// Whether peers may validate the chain without this certificate. An example is a root CA that an older root CA has
    /// cross-signed.
    pub may_be_unused: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValidityState {
    NotYetValid,
    Valid,
    ExpiresSoon,
    Expired,
}

impl Validity {
    pub(crate) fn of(certificate: &Certificate<'_>, is_anchor: bool) -> Validity {
        let subject = certificate.subject_name().replace(char::is_control, "?");
        let (begins_at, expires_at) = (certificate.begins_at(), certificate.expires_at());
        Validity { subject, begins_at, expires_at, is_anchor, may_be_unused: false }
    }

    pub fn state(&self, now: SystemTime) -> ValidityState {
        let lifetime = self.expires_at.duration_since(self.begins_at).unwrap_or_default();
        match self.expires_at.duration_since(now) {
            _ if now < self.begins_at => ValidityState::NotYetValid,
            Err(_) => ValidityState::Expired,
            Ok(left) if left < (lifetime / 4).clamp(MIN_NOTICE, MAX_NOTICE) => ValidityState::ExpiresSoon,
            Ok(_) => ValidityState::Valid,
        }
    }

    /// Describes why the certificate is invalid, or that it expires soon. The text completes a sentence whose subject
    /// is the certificate. Returns `None` if there is no such problem.
    pub fn problem(&self, now: SystemTime) -> Option<String> {
        let (state, time) = match self.state(now) {
            ValidityState::NotYetValid => ("is not valid before", self.begins_at),
            ValidityState::Expired => ("has expired on", self.expires_at),
            ValidityState::ExpiresSoon => ("expires soon, on", self.expires_at),
            ValidityState::Valid => return None,
        };
        Some(format!("{state} {}", print_time(unix_time(time))))
    }
}

impl fmt::Display for Validity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {}certificate {}", if self.is_anchor { "CA " } else { "" }, self.subject)
    }
}

/// The path that a peer with the same truststore validates. It ends at the first trusted issuer, so a renewed CA in the
/// truststore replaces an expired copy in the chain. Other CAs in the truststore do not matter.
pub(crate) fn of_path<'a>(chain: impl Iterator<Item = Certificate<'a>>, trust: Option<&Trust>) -> Vec<Validity> {
    let mut path = Vec::new();
    for link in chain {
        path.push(Validity::of(&link, !path.is_empty() && link.is_self_issued()));
        if link.is_self_issued() {
            break;
        }
        let issuers = trust.into_iter().flat_map(|trust| trust.issuers_of(&link)).filter(|it| it.has_issued(&link));
        if let Some(anchor) = issuers.map(|issuer| Validity::of(&issuer, true)).max_by_key(|it| it.expires_at) {
            path.push(anchor);
            return path;
        }
    }
    mark_possibly_unused(&mut path);
    path
}

/// Marks the certificates that peers may not need, for a chain without a trusted issuer. In that case it is unknown
/// where the peers' paths end. A cross-signed root looks like an intermediate CA, so the leaf's issuer is considered
/// necessary only if another intermediate CA follows it.
fn mark_possibly_unused(path: &mut [Validity]) {
    let needed = if path.get(2).is_some_and(|third| !third.is_anchor) { 2 } else { 1 };
    path.iter_mut().skip(needed).for_each(|validity| validity.may_be_unused = true);
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::ValidityState::{Expired, ExpiresSoon, NotYetValid, Valid};
    use super::*;

    fn link(is_anchor: bool) -> Validity {
        Validity {
            subject: String::new(),
            begins_at: UNIX_EPOCH,
            expires_at: UNIX_EPOCH,
            is_anchor,
            may_be_unused: false,
        }
    }

    #[test]
    fn a_certificate_that_may_be_a_cross_signed_root_is_not_needed() {
        // `i` has another issuer, and `r` is self-issued.
        for (chain, needed) in [("i", 1), ("ii", 1), ("ir", 1), ("iir", 1), ("iii", 2), ("iiiir", 2)] {
            let mut path = Vec::from_iter(chain.chars().map(|kind| link(kind == 'r')));
            mark_possibly_unused(&mut path);
            assert_eq!(path.iter().filter(|it| !it.may_be_unused).count(), needed, "{chain}");
        }
    }

    #[test]
    fn the_notice_fits_the_lifetime() {
        const DAY: u64 = 86_400;
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        for (lifetime, now, expected) in [
            (DAY, 0, NotYetValid),
            (DAY, DAY * 2 / 3, Valid),
            (DAY, DAY * 4 / 5, ExpiresSoon),
            (DAY, DAY + 2, Expired),
            (365 * DAY, 334 * DAY, Valid),
            (365 * DAY, 336 * DAY, ExpiresSoon),
            (25, 1, ExpiresSoon),
        ] {
            let validity = Validity { begins_at: at(1), expires_at: at(1 + lifetime), ..link(false) };
            assert_eq!(validity.state(at(now)), expected, "{now} of {lifetime}");
        }
    }
}
