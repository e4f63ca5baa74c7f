//! IDs have the form that their namespace promises: a date of the run and a counter (periodic), a fixed number of
//! digits (scrambled), or the range and the stride of `tenant.*`. That none of their IDs is issued twice is
//! checked by `ranges_disjoint`.

use std::ops::Range;
use std::time::Duration;

use super::Invariant;
use crate::history::Event;
use crate::kinds::{DAYS, PERIODIC, SCRAMBLED, SCRAMBLED_IDS, TENANT_IDS, TENANT_OFFSET, TENANT_STRIDE, TENANTS};

pub(crate) struct KindsKeepTheirForm;

impl Invariant for KindsKeepTheirForm {
    fn name(&self) -> &'static str {
        "kinds_keep_their_form"
    }

    fn event(&mut self, _now: Duration, event: &Event) -> Result<(), String> {
        let Event::Drew { process, namespace, range } = event else { return Ok(()) };
        let is_within = |ids: &Range<u64>| ids.start <= range.start() && range.end() <= ids.end;
        let has_form = match namespace.as_str() {
            PERIODIC => DAYS.iter().any(is_within),
            SCRAMBLED => is_within(&SCRAMBLED_IDS),
            name if name.starts_with(TENANTS) => {
                is_within(&TENANT_IDS) && (range.start() - TENANT_IDS.start) % TENANT_STRIDE == TENANT_OFFSET
            }
            _ => true,
        };
        if has_form { Ok(()) } else { Err(format!("process {process} issued {range:?} in `{namespace}`")) }
    }
}
