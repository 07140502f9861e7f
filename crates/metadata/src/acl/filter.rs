use super::entry::Acl;
use super::permissions::{Operation, PatternType, Permission, ResourceType};

/// Selects ACLs to describe or delete. The fields are those of Kafka's requests: a string field that is `None`, or a
/// numeric field that is [`AclFilter::ANY`], matches every ACL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AclFilter<'a> {
    pub resource_type: i8,
    pub name: Option<&'a str>,
    pub pattern_type: i8,
    pub principal: Option<&'a str>,
    pub host: Option<&'a str>,
    pub operation: i8,
    pub permission: i8,
}

impl AclFilter<'_> {
    pub const ANY: i8 = 1;
    /// The pattern type that selects all ACLs that apply to the named resource.
    pub const MATCH: i8 = 2;

    /// Validates the filter's numeric codes.
    ///
    /// # Errors
    /// Kafka's error message if a code is unknown.
    pub fn check(&self) -> Result<(), &'static str> {
        let is_pattern_known = (self.resource_type == Self::ANY
            || ResourceType::from_code(self.resource_type).is_some())
            && (matches!(self.pattern_type, Self::ANY | Self::MATCH)
                || PatternType::from_code(self.pattern_type).is_some());
        let is_entry_known = (self.operation == Self::ANY || Operation::from_code(self.operation).is_some())
            && (self.permission == Self::ANY || Permission::from_code(self.permission).is_some());
        match (is_pattern_known, is_entry_known) {
            (false, _) => Err("Unknown patternFilter."),
            (_, false) => Err("Unknown entryFilter."),
            _ => Ok(()),
        }
    }

    pub fn matches(&self, acl: &Acl) -> bool {
        let has_code = |wanted: i8, code: i8| wanted == Self::ANY || wanted == code;
        let has_text = |wanted: Option<&str>, text: &str| wanted.is_none_or(|wanted| wanted == text);
        let has_pattern = match self.pattern_type {
            Self::MATCH => self.name.is_none_or(|name| acl.covers(name)),
            wanted => has_code(wanted, acl.pattern_type.code()) && has_text(self.name, &acl.name),
        };
        has_pattern
            && has_code(self.resource_type, acl.resource_type.code())
            && has_text(self.principal, &acl.principal)
            && has_text(self.host, &acl.host)
            && has_code(self.operation, acl.operation.code())
            && has_code(self.permission, acl.permission.code())
    }
}
