//! Checks that apply to every message of Kafka's protocol.

use bytes::Bytes;
use raftsman_protocol::{DecodeError, Message, Reader, Writer};

use crate::memory::bounded;

/// The memory that a decode may hold in addition to eight times its input: the reader's own
/// allowance, and as much again for errors and for one array that is reallocated.
pub(super) const BESIDE: usize = 512 << 10;

/// Decodes a body within the memory limit. An accepted one must survive a round trip.
pub(super) fn check_body<M: Message>(body: Bytes, version: i16) -> Result<M, DecodeError> {
    let decoded = bounded(body.len(), BESIDE, || M::decode(&mut Reader::new(body), version));
    if let Ok(message) = &decoded {
        check_comes_back(message, version);
    }
    decoded
}

/// Checks that a decoded message can be encoded in its version, and that decoding and encoding that
/// again gives the same bytes.
pub(super) fn check_comes_back<M: Message>(message: &M, version: i16) {
    let first = encode(message, version);
    let mut r = Reader::new(first.clone());
    let again = match M::decode(&mut r, version) {
        Ok(again) => again,
        // The new encoding may be denser than the original frame, which may have had trailing
        // bytes.
        Err(DecodeError::TooDense { .. }) => return,
        Err(error) => panic!("{} {version} does not come back: {error}", M::NAME),
    };
    assert_eq!(r.remaining(), 0, "{} {version} leaves bytes of its own encoding", M::NAME);
    assert_eq!(first, encode(&again, version), "{} {version} comes back as another", M::NAME);
}

fn encode<M: Message>(message: &M, version: i16) -> Bytes {
    let mut w = Writer::new();
    match message.encode(&mut w, version) {
        Ok(()) => w.into_bytes(),
        Err(error) => panic!("{} {version} was decoded and cannot be encoded: {error}", M::NAME),
    }
}

/// Calls a macro with every request and its module.
macro_rules! for_each_request {
    ($name:ident!($($arguments:tt)*)) => {
        $name! { ($($arguments)*)
            add_offsets_to_txn::AddOffsetsToTxnRequest,
            add_partitions_to_txn::AddPartitionsToTxnRequest,
            add_raft_voter::AddRaftVoterRequest,
            alter_client_quotas::AlterClientQuotasRequest,
            alter_configs::AlterConfigsRequest,
            alter_partition_reassignments::AlterPartitionReassignmentsRequest,
            alter_replica_log_dirs::AlterReplicaLogDirsRequest,
            alter_share_group_offsets::AlterShareGroupOffsetsRequest,
            alter_user_scram_credentials::AlterUserScramCredentialsRequest,
            api_versions::ApiVersionsRequest,
            consumer_group_describe::ConsumerGroupDescribeRequest,
            consumer_group_heartbeat::ConsumerGroupHeartbeatRequest,
            create_delegation_token::CreateDelegationTokenRequest,
            create_acls::CreateAclsRequest,
            create_partitions::CreatePartitionsRequest,
            create_topics::CreateTopicsRequest,
            delete_acls::DeleteAclsRequest,
            delete_groups::DeleteGroupsRequest,
            delete_records::DeleteRecordsRequest,
            delete_share_group_offsets::DeleteShareGroupOffsetsRequest,
            delete_share_group_state::DeleteShareGroupStateRequest,
            delete_topics::DeleteTopicsRequest,
            describe_acls::DescribeAclsRequest,
            describe_client_quotas::DescribeClientQuotasRequest,
            describe_cluster::DescribeClusterRequest,
            describe_configs::DescribeConfigsRequest,
            describe_delegation_token::DescribeDelegationTokenRequest,
            describe_groups::DescribeGroupsRequest,
            describe_log_dirs::DescribeLogDirsRequest,
            describe_producers::DescribeProducersRequest,
            describe_quorum::DescribeQuorumRequest,
            describe_share_group_offsets::DescribeShareGroupOffsetsRequest,
            describe_topic_partitions::DescribeTopicPartitionsRequest,
            describe_transactions::DescribeTransactionsRequest,
            describe_user_scram_credentials::DescribeUserScramCredentialsRequest,
            elect_leaders::ElectLeadersRequest,
            end_txn::EndTxnRequest,
            expire_delegation_token::ExpireDelegationTokenRequest,
            fetch::FetchRequest,
            find_coordinator::FindCoordinatorRequest,
            get_telemetry_subscriptions::GetTelemetrySubscriptionsRequest,
            heartbeat::HeartbeatRequest,
            incremental_alter_configs::IncrementalAlterConfigsRequest,
            init_producer_id::InitProducerIdRequest,
            initialize_share_group_state::InitializeShareGroupStateRequest,
            join_group::JoinGroupRequest,
            leave_group::LeaveGroupRequest,
            list_config_resources::ListConfigResourcesRequest,
            list_groups::ListGroupsRequest,
            list_offsets::ListOffsetsRequest,
            list_partition_reassignments::ListPartitionReassignmentsRequest,
            list_transactions::ListTransactionsRequest,
            metadata::MetadataRequest,
            offset_commit::OffsetCommitRequest,
            offset_delete::OffsetDeleteRequest,
            offset_fetch::OffsetFetchRequest,
            offset_for_leader_epoch::OffsetForLeaderEpochRequest,
            produce::ProduceRequest,
            push_telemetry::PushTelemetryRequest,
            read_share_group_state::ReadShareGroupStateRequest,
            read_share_group_state_summary::ReadShareGroupStateSummaryRequest,
            remove_raft_voter::RemoveRaftVoterRequest,
            renew_delegation_token::RenewDelegationTokenRequest,
            sasl_authenticate::SaslAuthenticateRequest,
            sasl_handshake::SaslHandshakeRequest,
            share_acknowledge::ShareAcknowledgeRequest,
            share_fetch::ShareFetchRequest,
            share_group_describe::ShareGroupDescribeRequest,
            share_group_heartbeat::ShareGroupHeartbeatRequest,
            streams_group_describe::StreamsGroupDescribeRequest,
            streams_group_heartbeat::StreamsGroupHeartbeatRequest,
            streams_group_topology_description_update::StreamsGroupTopologyDescriptionUpdateRequest,
            sync_group::SyncGroupRequest,
            txn_offset_commit::TxnOffsetCommitRequest,
            unregister_broker::UnregisterBrokerRequest,
            unregister_controller::UnregisterControllerRequest,
            update_features::UpdateFeaturesRequest,
            write_share_group_state::WriteShareGroupStateRequest,
            write_txn_markers::WriteTxnMarkersRequest,
            alter_link::AlterLinkRequest,
            commit_link_offsets::CommitLinkOffsetsRequest,
            describe_links::DescribeLinksRequest,
            resume_deletion::ResumeDeletionRequest,
            describe_integrity::DescribeIntegrityRequest,
            verify_replicas::VerifyReplicasRequest,
            report_share_progress::ReportShareProgressRequest,
            skip_corrupt_records::SkipCorruptRecordsRequest,
            describe_caller::DescribeCallerRequest,
            describe_clients::DescribeClientsRequest,
            describe_group_history::DescribeGroupHistoryRequest,
            describe_quarantine::DescribeQuarantineRequest,
            read_quarantine::ReadQuarantineRequest,
            alter_maintenance::AlterMaintenanceRequest,
        }
    };
}
pub(super) use for_each_request;
