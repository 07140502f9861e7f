//! A record's value is three unsigned varints (1, type, version) and a message. There are no keys.

use bytes::Bytes;
use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_protocol::{EncodeError, Message, Reader, Writer};

const FRAME_VERSION: u32 = 1;
/// The type of the record that unregisters a controller. The record's content is ignored, because Kafka's controllers
/// register again at each start.
const UNREGISTER_CONTROLLER: u32 = 29;
const NEWER: &str = "a Kafka after 4.4 has written it, or another product";

macro_rules! kafka_records {
    ($($code:literal $variant:ident($message:ident),)+) => {
        /// A record of Kafka's metadata log.
        #[derive(Debug, Clone, PartialEq)]
        pub enum KafkaRecord {
            $($variant($message),)+
        }

        impl KafkaRecord {
            fn decode_message(code: u32, version: u32, reader: &mut Reader) -> Result<KafkaRecord, String> {
                match code {
                    $($code => decode::<$message>(reader, version).map(KafkaRecord::$variant),)+
                    _ => Err(format!("record type {code} is unknown: {NEWER}")),
                }
            }

            /// # Errors
            /// A field is set that the version lacks.
            pub fn encode(&self, version: i16) -> Result<Bytes, EncodeError> {
                match self {
                    $(KafkaRecord::$variant(message) => encode($code, message, version),)+
                }
            }
        }
    };
}

kafka_records! {
    0 RegisterBroker(RegisterBrokerRecord),
    1 UnregisterBroker(UnregisterBrokerRecord),
    2 Topic(TopicRecord),
    3 Partition(PartitionRecord),
    4 Config(ConfigRecord),
    5 PartitionChange(PartitionChangeRecord),
    7 FenceBroker(FenceBrokerRecord),
    8 UnfenceBroker(UnfenceBrokerRecord),
    9 RemoveTopic(RemoveTopicRecord),
    10 DelegationToken(DelegationTokenRecord),
    11 ScramCredential(UserScramCredentialRecord),
    12 FeatureLevel(FeatureLevelRecord),
    14 ClientQuota(ClientQuotaRecord),
    15 ProducerIds(ProducerIdsRecord),
    17 BrokerChange(BrokerRegistrationChangeRecord),
    18 Acl(AccessControlEntryRecord),
    19 RemoveAcl(RemoveAccessControlEntryRecord),
    20 NoOp(NoOpRecord),
    21 ZkMigrationState(ZkMigrationStateRecord),
    22 RemoveScramCredential(RemoveUserScramCredentialRecord),
    23 BeginTransaction(BeginTransactionRecord),
    24 EndTransaction(EndTransactionRecord),
    25 AbortTransaction(AbortTransactionRecord),
    26 RemoveDelegationToken(RemoveDelegationTokenRecord),
    27 RegisterController(RegisterControllerRecord),
    28 ClearElr(ClearElrRecord),
}

impl KafkaRecord {
    /// # Errors
    /// What is wrong with the value.
    pub fn decode(value: Bytes) -> Result<KafkaRecord, String> {
        let mut reader = Reader::new(value);
        let mut number = || reader.uvarint().map_err(|_| "a record ends within its frame".to_owned());
        let (frame, code, version) = (number()?, number()?, number()?);
        match (frame, code, version) {
            (FRAME_VERSION, UNREGISTER_CONTROLLER, 0) => Ok(KafkaRecord::NoOp(NoOpRecord::default())),
            (FRAME_VERSION, _, _) => KafkaRecord::decode_message(code, version, &mut reader),
            _ => Err(format!("frame version {frame} is unknown: it is from before Kafka 3.0, or {NEWER}")),
        }
    }
}

/// Decodes a message that fills the rest of the reader.
pub(super) fn decode<M: Message>(reader: &mut Reader, version: u32) -> Result<M, String> {
    let known = i16::try_from(version).ok().filter(|version| M::VERSIONS.contains(version));
    let version = known.ok_or_else(|| format!("version {version} of {} is unknown: {NEWER}", M::NAME))?;
    let message = M::decode(reader, version).map_err(|error| format!("a {} is malformed: {error}", M::NAME))?;
    match reader.remaining() {
        0 => Ok(message),
        more => Err(format!("{more} bytes follow a {}", M::NAME)),
    }
}

fn encode(code: u32, message: &impl Message, version: i16) -> Result<Bytes, EncodeError> {
    let mut writer = Writer::new();
    [FRAME_VERSION, code, version.unsigned_abs().into()].into_iter().for_each(|number| writer.uvarint(number));
    message.encode(&mut writer, version)?;
    Ok(writer.into_bytes())
}
