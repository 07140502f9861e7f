//! Rules for the coordinators of groups, share groups and transactions.

mod commit_order;
mod committed_state;
mod generation_fence;
mod group_rebuilt;
pub(super) mod groups;
pub(super) mod member_data;
pub(super) mod share_states;
mod sole_assignment;
pub(super) mod transactions;
