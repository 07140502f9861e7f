//! Restrictions of a CA that Java enforces and webpki ignores.
//!
//! These checks see only paths that are already validated, and can only reject them.

use std::net::IpAddr;

use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints, ParsedExtension};

use crate::certificate::{ANY_POLICY, Certificate};
use crate::subject;

/// Checks a validated `path`, which starts below the trusted CA and ends with the peer's certificate. The error text
/// completes a sentence whose subject is the peer's certificate.
pub(crate) fn check(path: &[&Certificate<'_>]) -> Result<(), &'static str> {
    let mut policies =
        Policies { valid: vec![ANY_POLICY], until_required: u32::MAX, mappings: u32::MAX, any: u32::MAX };
    for (at, link) in path.iter().enumerate() {
        let is_last = at + 1 == path.len();
        // A certificate that only renews a CA's key is exempt (RFC 5280, section 6.1).
        let counts = is_last || !link.is_self_issued();
        let mut constraints = path[..at].iter().filter_map(|ca| ca.name_constraints().ok().flatten());
        if counts && !constraints.all(|it| permits_subject(it.value, link)) {
            return Err("has a CN or email address in its chain that violates a CA's name constraints; reissue it");
        }
        policies.narrow(link, counts)?;
        policies.constrain(link, counts, is_last)?;
    }
    if policies.until_required == 0 && policies.valid.is_empty() {
        return Err("lacks a certificate policy that its chain requires; have it issued with the CA's policy");
    }
    Ok(())
}

/// The policies that all certificates so far share. Each counter says how many more certificates may
/// lack a policy, map policies, or use `anyPolicy`.
struct Policies<'a> {
    valid: Vec<&'a [u8]>,
    until_required: u32,
    mappings: u32,
    any: u32,
}

impl<'a> Policies<'a> {
    fn allows(&self, policy: &[u8]) -> bool {
        self.valid.iter().any(|valid| *valid == policy || *valid == ANY_POLICY)
    }

    fn narrow(&mut self, link: &'a Certificate<'_>, counts: bool) -> Result<(), &'static str> {
        let (mut shared, mut has_any) = (Vec::new(), false);
        for extension in link.extensions() {
            let ParsedExtension::CertificatePolicies(list) = extension.parsed_extension() else { continue };
            for policy in list {
                let id = policy.policy_id.as_bytes();
                if id == ANY_POLICY {
                    has_any = true;
                } else if extension.critical && policy.policy_qualifiers.is_some() && !self.valid.is_empty() {
                    return Err("has a critical policy with qualifiers in its chain; have it issued as non-critical");
                } else if self.allows(id) {
                    shared.push(id);
                }
            }
        }
        if has_any && (self.any > 0 || !counts) {
            shared.append(&mut self.valid);
        }
        self.valid = shared;
        Ok(())
    }

    fn constrain(&mut self, link: &'a Certificate<'_>, counts: bool, is_last: bool) -> Result<(), &'static str> {
        let may_map = self.mappings > 0;
        for counter in [&mut self.until_required, &mut self.mappings, &mut self.any] {
            *counter = counter.saturating_sub(u32::from(counts));
        }
        for extension in link.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::PolicyConstraints(it) => {
                    self.until_required = self.until_required.min(it.require_explicit_policy.unwrap_or(u32::MAX));
                    self.mappings = self.mappings.min(it.inhibit_policy_mapping.unwrap_or(u32::MAX));
                }
                // Java ignores this extension unless it is critical.
                ParsedExtension::InhibitAnyPolicy(it) if extension.critical => self.any = self.any.min(it.skip_certs),
                ParsedExtension::PolicyMappings(list) if !is_last && !self.valid.is_empty() => {
                    let pairs = list
                        .mappings
                        .iter()
                        .map(|it| [it.issuer_domain_policy.as_bytes(), it.subject_domain_policy.as_bytes()]);
                    if pairs.clone().any(|pair| pair.contains(&ANY_POLICY)) {
                        return Err("has a CA that maps anyPolicy; have that CA issued without the mapping");
                    }
                    let mapped: Vec<_> =
                        pairs.clone().filter(|[from, _]| may_map && self.allows(from)).map(|[_, to]| to).collect();
                    self.valid.retain(|valid| pairs.clone().all(|[from, _]| from != *valid));
                    self.valid.extend(mapped);
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Checks a certificate's subject against a CA's name constraints. webpki applies the constraints only to subject
/// alternative names, but the principal is derived from the subject. Java also checks the subject's CN and email
/// addresses, unless subject alternative names take their place.
fn permits_subject(constraints: &NameConstraints<'_>, link: &Certificate<'_>) -> bool {
    // `is_within` returns `None` for a constraint on another kind of name.
    let permits = |is_within: &dyn Fn(&GeneralName<'_>) -> Option<bool>| {
        let results = |subtrees: &Option<Vec<GeneralSubtree<'_>>>| -> Vec<bool> {
            subtrees.iter().flatten().filter_map(|subtree| is_within(&subtree.base)).collect()
        };
        let permitted = results(&constraints.permitted_subtrees);
        (permitted.is_empty() || permitted.contains(&true)) && !results(&constraints.excluded_subtrees).contains(&true)
    };
    let name = link.common_name().unwrap_or_default().to_ascii_lowercase();
    let permits_name = match name.parse::<IpAddr>() {
        Ok(address) => link.addresses().next().is_some() || permits(&|base| is_in_network(address, base)),
        Err(_) => !is_dns_name(&name) || !link.dns_names().is_empty() || permits(&|base| is_in_domain(&name, base)),
    };
    let mut emails = link.subject().iter_email().filter_map(|email| subject::text(email.attr_value()));
    permits_name
        && (!link.alternative_names().is_empty()
            || emails.all(|email| permits(&|base| is_in_mail_domain(&email.to_ascii_lowercase(), base))))
}

fn is_dns_name(name: &str) -> bool {
    name.split('.').all(|label| {
        label.starts_with(|c: char| c != '-') && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    })
}

fn is_in_domain(name: &str, base: &GeneralName<'_>) -> Option<bool> {
    let GeneralName::DNSName(domain) = base else { return None };
    let before = name.strip_suffix(&domain.to_ascii_lowercase());
    Some(domain.is_empty() || before.is_some_and(|it| it.is_empty() || it.ends_with('.') || domain.starts_with('.')))
}

fn is_in_mail_domain(email: &str, base: &GeneralName<'_>) -> Option<bool> {
    let GeneralName::RFC822Name(domain) = base else { return None };
    let before = email.strip_suffix(&domain.to_ascii_lowercase());
    Some(domain.is_empty() || before.is_some_and(|it| it.is_empty() || it.ends_with('@') || domain.starts_with('.')))
}

fn is_in_network(address: IpAddr, base: &GeneralName<'_>) -> Option<bool> {
    let GeneralName::IPAddress(bytes) = base else { return None };
    let (network, mask) = bytes.split_at(bytes.len() / 2);
    let octets = match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    Some(
        octets.len() == network.len() && octets.iter().zip(network).zip(mask).all(|((a, b), mask)| (a ^ b) & mask == 0),
    )
}
