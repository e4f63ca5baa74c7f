//! Reads the form in which the official clients write an ID as text, such as `ord_00000000004k8`: any prefix, `_`, and
//! 13 digits of Crockford's Base32. No decimal or Base62 number contains `_`, so no text has two meanings.

const DIGITS: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
const LENGTH: usize = 13;

/// The ID in `text`. Upper case is accepted too, because these texts are made for columns that ignore case.
pub(super) fn parse(text: &str) -> Option<u64> {
    let (_, digits) = text.rsplit_once('_').filter(|(_, digits)| digits.len() == LENGTH)?;
    digits.bytes().try_fold(0_u64, |id, digit| {
        let (value, _) = (0..).zip(DIGITS).find(|(_, known)| known.eq_ignore_ascii_case(&digit))?;
        id.checked_mul(32)?.checked_add(value)
    })
}
