//! Counting, merging and storing values.

use proptest::collection::vec;

use super::*;

fn values(counts: &[(Kind, &str, u64)]) -> Values {
    let mut values = Values::default();
    for (kind, text, clicks) in counts {
        values.add(*kind as u8, Some(Cow::Owned((*text).to_owned())), *clicks);
    }
    values
}

fn clicks(values: &Values, kind: Kind) -> u64 {
    let ranking = values.ranking(kind, usize::MAX);
    ranking.others + ranking.top.iter().map(|(_, clicks)| clicks).sum::<u64>()
}

#[test]
fn clicks_are_counted_by_value_and_the_most_frequent_come_first() {
    let mut values = values(&[(Kind::Country, "DE", 3), (Kind::Country, "AT", 7), (Kind::Referrer, "", 1)]);
    values.merge(
        &self::values(&[(Kind::Country, "DE", 5), (Kind::Country, "JP", 7), (Kind::Language, "de", 1)]),
        MAX_STORED,
    );
    values.count(Kind::Referrer, "");
    let top = |kind, limit| values.ranking(kind, limit);
    let three = [("DE".to_owned(), 8), ("AT".to_owned(), 7), ("JP".to_owned(), 7)];
    assert_eq!(top(Kind::Country, 9), Ranking { top: three.to_vec(), others: 0, is_cut: false });
    assert_eq!(top(Kind::Country, 1), Ranking { top: three[..1].to_vec(), others: 14, is_cut: false });
    assert_eq!(top(Kind::Referrer, 9).top, [(String::new(), 2)]);
    assert_eq!(top(Kind::Device, 9), Ranking::default());
}

#[test]
fn whatever_visitors_send_a_row_stays_small_and_frequent_values_are_counted_exactly() {
    let flooded = [Kind::Referrer, Kind::UtmSource, Kind::UtmMedium, Kind::UtmCampaign, Kind::UtmTerm];
    let (mut row, mut collected) = (Values::default(), Values::default());
    for number in 0..1000 {
        let mut click = Values::default();
        for values in [&mut click, &mut collected] {
            for kind in &flooded {
                values.count(*kind, format!("{number} {}", "x".repeat(500)));
            }
            values.count(Kind::Country, "AT");
            values.count(Kind::UtmCampaign, "spring");
        }
        // The row is read and written again for each click.
        row = Values::from_bytes(&row.to_bytes()).unwrap();
        row.merge(&click, MAX_STORED);
        assert!(row.to_bytes().len().max(collected.to_bytes().len()) <= MAX_STORED + (16 << 10));
    }
    for values in [&row, &collected] {
        assert_eq!(values.ranking(Kind::Country, 9).top, [("AT".to_owned(), 1000)]);
        assert_eq!(values.ranking(Kind::UtmCampaign, 1).top, [("spring".to_owned(), 1000)]);
        assert_eq!(flooded.map(|kind| clicks(values, kind)), [1000, 1000, 1000, 2000, 1000], "no click is lost");
    }
}

#[test]
fn the_stored_form_gives_the_same_values_and_keeps_those_of_newer_versions() {
    let counts = [(Kind::Referrer, "", 1), (Kind::Device, "tv", 128), (Kind::Code, "x", u64::MAX >> 1)];
    let mut values = values(&counts);
    values.add(200, Some("from the future".into()), 3);
    values.add(200, None, 5);
    assert_eq!(Values::from_bytes(&values.to_bytes()), Some(values.clone()));
    assert!(values.to_bytes().len() <= values.size() + 8);
    assert_eq!(Values::from_bytes(&[]), Some(Values::default()));
}

proptest::proptest! {
    #[test]
    fn merging_gives_the_same_as_counting_each_click(
        parts in vec(vec((0..3_usize, "[ab]{0,2}", 1..300_u64), 0..12), 0..5)
    ) {
        let [mut merged, mut from_stored, mut counted] = [(); 3].map(|()| Values::default());
        let mut sum = Sum::default();
        for part in &parts {
            let part: Vec<_> = part.iter().map(|(kind, text, clicks)| (Kind::ALL[*kind], &**text, *clicks)).collect();
            merged.merge(&values(&part), MAX_STORED);
            from_stored.merge_stored(&values(&part).to_bytes(), MAX_STORED);
            from_stored.merge_stored(&[1, 1, 5, 0xff], MAX_STORED);
            sum.add(&values(&part).to_bytes());
            sum.add(&[1, 1, 5, 0xff]);
            for kind in Kind::ALL {
                let of_kind: Vec<_> = part.iter().copied().filter(|entry| entry.0 == kind).collect();
                assert_eq!(Values::stored_of_kind(&values(&part).to_bytes(), kind), values(&of_kind).to_bytes());
            }
            for (kind, text, clicks) in part {
                counted.add(kind as u8, Some(text.to_owned().into()), clicks);
            }
        }
        assert_eq!([&merged, &from_stored, &sum.finish()], [&counted; 3]);
    }
}

#[test]
fn a_sum_of_very_many_values_stays_small_and_loses_no_click() {
    let mut sum = Sum::default();
    for number in 0..60_000 {
        sum.add(&values(&[(Kind::Referrer, &format!("{number}.example"), 1), (Kind::Referrer, "", 2)]).to_bytes());
    }
    sum.add(&[Kind::Country as u8, 2, 0xff, 7]);
    let sum = sum.finish();
    assert!(sum.size() <= MAX_REPORTED);
    assert_eq!(
        sum.ranking(Kind::Referrer, 1),
        Ranking { top: vec![(String::new(), 120_000)], others: 60_000, is_cut: true }
    );
    assert_eq!(sum.ranking(Kind::Country, 1), Ranking { top: Vec::new(), others: 7, is_cut: true }, "a damaged text");
}

#[test]
fn a_long_value_is_cut_between_characters() {
    let mut values = Values::default();
    values.count(Kind::UtmTerm, "ä".repeat(70) + "b");
    values.count(Kind::UtmTerm, "x".to_owned() + &"ä".repeat(70));
    let lengths: Vec<_> = values.ranking(Kind::UtmTerm, 9).top.iter().map(|(text, _)| text.len()).collect();
    assert_eq!(lengths, [63, 64]);
}

#[test]
fn damaged_bytes_are_refused() {
    let whole = values(&[(Kind::Country, "DE", 300), (Kind::Country, "FR", 1)]).to_bytes();
    for length in (1..whole.len()).filter(|length| *length != 6) {
        assert_eq!(Values::from_bytes(&whole[..length]), None, "{length} bytes");
    }
    let (swapped, endless) = ([&whole[6..], &whole[..6]].concat(), [&[1, 1], &[0xff; 10][..]].concat());
    for damaged in [&swapped[..], &endless, &[1, 2, 0xff, 1]] {
        assert_eq!(Values::from_bytes(damaged), None, "{damaged:?}");
    }
}

/// A stored row after these clicks, each with a campaign, a source and a referrer.
fn row_after(clicks: &[[String; 3]]) -> Values {
    let mut row = Values::default();
    for batch in clicks.chunks(50) {
        let mut counted = Values::default();
        for [campaign, source, referrer] in batch {
            counted.count_source_of_campaign(campaign, source);
            counted.count(Kind::UtmCampaign, campaign.clone());
            counted.count(Kind::UtmSource, source.clone());
            counted.count(Kind::Referrer, referrer.clone());
        }
        row = Values::from_bytes(&row.to_bytes()).unwrap();
        row.merge(&counted, MAX_STORED);
    }
    row
}

#[test]
fn two_hundred_campaigns_with_five_sources_are_exact_and_crowd_out_nothing() {
    let clicks: Vec<_> = (0..1000)
        .map(|n| [format!("{:064}", n / 5), format!("{:064}", n % 5), format!("{}.example", n % 200)])
        .collect();
    let row = row_after(&clicks);
    assert!(Kind::ALL.iter().all(|kind| !row.is_cut(*kind)));
    let (people, sources) = Values::stored_campaign(&row.to_bytes(), &clicks[999][0], true);
    let top = clicks[..5].iter().map(|[_, source, _]| (source.clone(), 1)).collect();
    assert_eq!((people, sources.ranking(Kind::UtmSource, 9)), (5, Ranking { top, others: 0, is_cut: false }));
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(24))]
    #[test]
    fn a_reported_figure_is_exact_or_marked_as_cut(
        draws in vec(proptest::array::uniform3(0..10_000_usize), 1..2500),
        variety in [1..600_usize, 1..30_usize, 1..200_usize],
        width in 1..64_usize,
    ) {
        let click = |draw: &[usize; 3]| [0, 1, 2].map(|at| format!("{:0width$}", draw[at] % variety[at]));
        let clicks: Vec<_> = draws.iter().map(click).collect();
        let (stored, mut report) = (row_after(&clicks).to_bytes(), Values::default());
        report.merge_stored(&stored, MAX_REPORTED);
        for sample in clicks.iter().step_by(100) {
            let check = |figure: u64, is_cut: bool, same: &[usize]| {
                let truth = clicks.iter().filter(|click| same.iter().all(|at| click[*at] == sample[*at])).count();
                assert!(figure == truth as u64 || is_cut && figure < truth as u64, "{figure} of {truth}, {same:?}");
            };
            for (at, kind) in [Kind::UtmCampaign, Kind::UtmSource, Kind::Referrer].into_iter().enumerate() {
                check(report.clicks_with(kind, &sample[at]), report.is_cut(kind), &[at]);
            }
            let (people, sources) = Values::stored_campaign(&stored, &sample[0], true);
            check(people, sources.is_cut(Kind::UtmCampaign), &[0]);
            check(sources.clicks_with(Kind::UtmSource, &sample[1]), sources.is_cut(Kind::UtmSource), &[0, 1]);
        }
    }
}
