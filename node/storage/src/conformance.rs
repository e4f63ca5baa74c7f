//! The tests that every store must pass.
//!
//! A backend runs them with `conforms!(path::to::fresh)`. `fresh` is an async function that returns an empty store, and
//! a value that must live as long as the store.

pub(super) mod cancelling;
pub(super) mod changing;
pub(super) mod clicks;
pub(super) mod counting;
pub(super) mod creating;
pub(super) mod domains;
pub(super) mod extremes;
pub(super) mod fences;
pub(super) mod keys;
pub(super) mod listing;
pub(super) mod people;
pub(super) mod queueing;
pub(super) mod recording;
pub(super) mod repeating;
pub(super) mod reports;
pub(super) mod resetting;
pub(super) mod searching;
pub(super) mod sums;

use stint_idgen::Key;
use stint_model::access::OwnerId;
use stint_model::ids::ports::fence_store::FenceStore;
use stint_model::links::alias::Alias;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent, VisitLimit};
use stint_model::links::ports::link_search::LinkSearch;
use stint_model::links::ports::link_store::{
    CreateOutcome, Edit, EditRefusal, Editor, Idempotency, LinkStore, NewLink,
};
use stint_model::links::redirect::sparse::Sparse;
use stint_model::links::short_domain::Place;
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tags;
use stint_model::values::timestamp::UnixMs;

use crate::Stores;
use crate::portable::Statements;

/// 2026-01-01T00:00:00Z in Unix milliseconds.
const START: i64 = 1_767_225_600_000;

/// Deletes a link permanently.
pub(super) const DELETE: Edit = Edit::Delete { reclaim_until: None };

/// Everything that a database stores for Stint.
#[async_trait::async_trait]
pub(super) trait Store: LinkStore + LinkSearch + FenceStore {
    fn stores(&self) -> Stores;

    /// Edits a link, for tests in which it doesn't matter who does.
    async fn edit(&self, key: Key, edit: Edit) -> Result<Result<Link, EditRefusal>, StoreError> {
        let owner = self.find(key).await?.map_or(OwnerId::ADMIN, |link| link.owner);
        self.edit_as(Editor::unknown(owner, UnixMs::from_clock(0)), key, edit).await
    }
}

impl<S: Statements + LinkStore + LinkSearch + FenceStore + Clone> Store for S {
    fn stores(&self) -> Stores {
        Stores::of(self)
    }
}

/// Creates a test for each case, with the stores that `$fresh` opens.
macro_rules! conforms {
    ($fresh:path) => {
        $crate::conformance::conforms! { $fresh, creating:
            a_created_link_is_found_as_it_was_given
            an_empty_batch_does_nothing
            of_equal_urls_the_first_is_created_and_the_others_reuse_it
            only_the_same_owner_and_url_are_reused
            a_reused_link_is_returned_with_its_latest_changes
            of_equal_aliases_the_first_wins
            of_equal_keys_the_first_wins
            an_entry_that_fails_takes_neither_key_nor_alias
            a_link_is_created_with_all_its_pointers_or_not_at_all
            a_failing_entry_does_not_affect_the_others
            a_large_batch_is_created_whole
            aliases_are_case_sensitive
            a_restored_link_keeps_its_creation_time_and_visits
            a_deleted_link_can_be_restored_as_deleted
            starting_clicks_count_once_and_only_for_a_link_that_is_created
        }
        $crate::conformance::conforms! { $fresh, repeating:
            a_repeat_in_one_batch_is_answered_with_the_first_link
            a_repeat_in_a_later_batch_is_answered_with_the_link_as_it_is_now
            a_repeated_request_that_reused_a_link_is_not_reported_as_created
            a_request_can_reuse_a_link_of_its_own_batch
            earlier_requests_are_found_by_owner_and_idempotency_key
            an_idempotency_key_with_another_request_is_a_mismatch
            idempotency_keys_belong_to_their_owner
            a_request_that_failed_may_be_repeated_with_another_key
            idempotency_keys_older_than_a_given_time_are_deleted
        }
        $crate::conformance::conforms! { $fresh, changing:
            each_field_can_be_changed_alone
            a_change_writes_every_field
            several_fields_change_in_one_version
            deleted_and_missing_links_can_not_be_changed
            changing_the_limit_keeps_the_visits_and_removing_it_resets_them
            only_an_admin_can_disable_a_link_for_legal_reasons_and_enable_it
            an_edit_of_url_expiry_or_limit_ends_reuse
            an_edit_of_title_or_tags_keeps_reuse
            a_link_that_is_no_longer_reused_does_not_affect_its_successor
            deleting_leaves_a_tombstone
            a_tombstone_keeps_its_key_and_alias_taken
            a_deleted_link_is_neither_listed_nor_reused
        }
        $crate::conformance::conforms! { $fresh, recording:
            an_edit_for_another_version_or_owner_changes_nothing
            the_history_is_written_with_each_edit_and_erased_with_the_link
            a_link_comes_back_from_the_bin_with_everything
            the_bin_is_listed_in_pages_and_emptied_after_30_days
            a_hand_over_moves_everything_that_names_the_owner
        }
        $crate::conformance::conforms! { $fresh, counting:
            a_visit_is_counted_until_none_is_left
            concurrent_visits_are_counted_exactly
            visits_of_links_without_a_limit_are_not_counted
            a_raised_limit_lets_visitors_in_again
        }
        $crate::conformance::conforms! { $fresh, listing:
            links_are_listed_newest_first_whatever_the_page_size
            a_tag_lists_its_links_in_the_same_order
            without_an_owner_all_links_are_listed_newest_first
            a_link_is_listed_only_under_its_current_tags
            tags_are_case_sensitive
            an_owner_sees_only_its_own_links
            every_list_and_search_can_be_limited_to_a_domain
        }
        $crate::conformance::conforms! { $fresh, searching:
            any_part_of_any_field_is_found_in_any_script
            a_text_with_common_and_rare_parts_must_match_as_a_whole
            a_batch_of_the_index_ends_at_its_cost_and_can_leave_out_the_first_entry
            pages_of_large_links_end_at_their_bytes_and_miss_none
            matches_are_paged_newest_first
            a_link_is_found_only_by_its_current_text
            a_link_is_indexed_again_whichever_field_has_changed
        }
        $crate::conformance::conforms! { $fresh, extremes:
            the_smallest_and_largest_keys_are_kept
            the_earliest_and_latest_times_are_kept
            the_longest_url_is_kept_and_reused
            titles_and_tags_keep_every_character
            the_largest_limit_is_kept
            aliases_that_look_like_numbers_are_kept
        }
        $crate::conformance::conforms! { $fresh, domains:
            a_domain_keeps_its_settings_and_each_change_has_a_new_version
            only_a_domain_without_names_is_removed_and_its_number_is_not_reused
            a_name_is_taken_on_its_domain_and_on_those_that_are_newer
            forms_and_parents_count_where_their_names_answer
            a_url_is_reused_only_on_the_same_domain
        }
        $crate::conformance::conforms! { $fresh, fences:
            the_first_code_key_wins
            a_lane_is_found_once_it_was_claimed
            the_first_source_of_a_lane_wins
            a_mark_only_rises
            only_the_source_of_a_lane_can_raise_its_mark
            a_lane_keeps_its_mark_when_its_source_is_replaced
        }
        $crate::conformance::conforms! { $fresh, keys:
            a_key_is_found_by_its_hash
            keys_of_one_owner_name_share_the_owner
            keys_are_listed_by_number_in_pages
            the_keys_for_tokens_are_found_by_number_and_by_last_use
            a_revoked_key_is_not_accepted_but_still_listed
        }
        $crate::conformance::conforms! { $fresh, people:
            a_person_from_single_sign_on_stays_removed_until_let_back_in
            an_invitation_is_used_once_and_replaces_an_earlier_one
        }
    };
    ($fresh:path, $group:ident: $($case:ident)*) => {
        mod $group {
            $(
                #[tokio::test]
                async fn $case() {
                    let (store, _kept) = $fresh().await;
                    $crate::conformance::$group::$case(&store).await;
                }
            )*
        }
    };
}
pub(super) use conforms;

/// Creates the conformance tests for a click store. They are separate from `conforms!` because Postgres has a separate
/// store for clicks.
macro_rules! clicks_conform {
    ($fresh:path) => {
        $crate::conformance::conforms! { $fresh, clicks:
            clicks_are_counted_by_link_and_day
            a_chunk_counts_once_however_often_it_comes
            each_process_has_its_own_chunk_numbers
            a_chunk_added_many_times_at_once_counts_once
            many_chunks_can_be_added_together
            the_smallest_and_largest_keys_and_days_are_counted
            old_chunk_numbers_are_deleted_and_new_ones_kept
            a_chunk_number_is_kept_as_long_as_a_newer_one_in_the_same_row
            visitors_and_details_are_merged_by_day_and_quarter_hour
            old_counts_are_deleted_and_totals_kept
            old_rows_are_deleted_in_batches_of_the_given_size
            all_nodes_get_the_same_salts_and_old_ones_are_deleted
        }
        $crate::conformance::conforms! { $fresh, reports:
            a_period_has_the_clicks_that_were_counted_one_by_one
            a_small_campaign_keeps_its_clicks_however_many_others_there_are
        }
        $crate::conformance::conforms! { $fresh, sums:
            sums_change_no_report_while_links_and_clicks_change
            only_the_days_that_a_change_touches_are_added_up_again
            a_reset_and_as_many_late_clicks_leave_no_sum_valid
            a_day_with_too_many_values_is_read_from_its_links_and_tried_only_once
            sums_are_deleted_with_the_counts_of_their_days
        }
        $crate::conformance::conforms! { $fresh, resetting:
            a_reset_in_steps_ends_exact_whatever_is_counted_between_them
            a_second_reset_also_removes_the_clicks_since_an_unfinished_one
        }
        $crate::conformance::conforms! { $fresh, queueing:
            queued_clicks_count_once_for_their_links_and_groups
            a_reset_discards_only_the_links_clicks_that_are_queued_by_then
            only_an_owner_with_too_much_in_the_queue_loses_clicks
        }
    };
}
pub(super) use clicks_conform;

fn key(number: i64) -> Key {
    Key::new(number).unwrap()
}

fn at(offset_ms: i64) -> UnixMs {
    UnixMs::new(START + offset_ms).unwrap()
}

fn url(text: &str) -> TargetUrl {
    text.parse().unwrap()
}

fn alias(text: &str) -> Alias {
    text.parse().unwrap()
}

fn tags(texts: &[&str]) -> Tags {
    Tags::parse(texts).unwrap()
}

fn disabled(is_legal: bool, reason: Option<&str>) -> Disabled {
    Disabled::new(is_legal, reason.map(str::to_owned)).unwrap()
}

/// An ordinary link. Links with different numbers have only the owner in common.
pub(super) fn new(number: i64) -> NewLink {
    NewLink {
        key: key(number),
        alias: None,
        place: Place::default(),
        codes: None,
        nonce: None,
        forms: Vec::new(),
        pointers: Vec::new(),
        parents: Vec::new(),
        naming: Sparse::default(),
        owner: OwnerId(1),
        content: Some(LinkContent::new(url(&format!("https://example.com/{number}")))),
        created_at: at(number),
        clicks: 0,
        requested_at: at(number),
        reuse: false,
        idempotency: None,
        is_existing: false,
    }
}

impl Content for NewLink {
    fn with(mut self, change: impl FnOnce(&mut LinkContent)) -> Self {
        change(self.content.as_mut().unwrap());
        self
    }
}

pub(super) trait Content: Sized {
    /// The same link with a change to its content.
    fn with(self, change: impl FnOnce(&mut LinkContent)) -> Self;

    fn leading_to(self, target: &str) -> Self {
        self.with(|content| content.url = url(target))
    }

    fn tagged(self, texts: &[&str]) -> Self {
        self.with(|content| content.tags = tags(texts))
    }

    fn limited_to(self, max: i64, visits: i64) -> Self {
        self.with(|content| content.limit = Some(VisitLimit { max, visits }))
    }
}

/// A link with an alias, and with a value in every field of its content.
pub(super) fn with_everything(number: i64) -> NewLink {
    NewLink { content: Some(LinkContent::example()), ..with_alias(number, "a-name-of-its-own") }
}

/// A link that may be reused.
fn reusable(number: i64, target: &str) -> NewLink {
    NewLink { reuse: true, ..new(number).leading_to(target) }
}

fn with_alias(number: i64, text: &str) -> NewLink {
    NewLink { alias: Some(alias(text)), nonce: Some(7), ..new(number) }
}

fn with_tags(number: i64, texts: &[&str]) -> NewLink {
    new(number).tagged(texts)
}

fn limited(number: i64, max: i64) -> NewLink {
    new(number).limited_to(max, 0)
}

fn repeatable(new: NewLink, idempotency_key: &str, hash: u8) -> NewLink {
    NewLink { idempotency: Some(Idempotency { key: idempotency_key.to_owned(), request_hash: [hash; 32] }), ..new }
}

/// The link that is created from `new`.
fn made(new: &NewLink) -> Link {
    Link {
        key: new.key,
        alias: new.alias.clone(),
        owner: new.owner,
        version: 1,
        created_at: new.created_at,
        content: new.content.clone(),
        naming: new.naming.clone(),
        place: new.place,
    }
}

/// Creates links that must all be new, each in a batch of its own.
async fn insert(store: &dyn Store, links: impl IntoIterator<Item = NewLink>) {
    for new in links {
        let expected = made(&new);
        assert_eq!(create(store, new).await, CreateOutcome::Created(expected));
    }
}

async fn create(store: &dyn Store, new: NewLink) -> CreateOutcome {
    let mut outcomes = store.create(vec![new]).await.unwrap();
    assert_eq!(outcomes.len(), 1);
    outcomes.remove(0)
}

async fn found(store: &dyn Store, number: i64) -> Link {
    store.find(key(number)).await.unwrap().expect("the link is there")
}
