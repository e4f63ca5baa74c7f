//! Cuts titles, notes and tags to the server's limits, so that no link is refused because of them.

use stint_model::values::label::{MAX_NOTES_BYTES, MAX_TAG_LENGTH, MAX_TAGS, MAX_TITLE_LENGTH, Notes};

use super::notes::Note;

/// The text as one line, with single spaces.
pub(super) fn one_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Cuts a title that is too long.
pub(super) fn fit_title(title: &mut String, notes: &mut Vec<Note>) {
    if cut(title, MAX_TITLE_LENGTH) {
        notes.push(Note::TitleCut);
    }
}

/// The notes of a link, without the control characters that they can't have, and cut if they are too long.
pub(super) fn fit_notes(text: &str, notes: &mut Vec<Note>) -> Option<String> {
    let mut text = Notes::unify_line_breaks(text).replace(|c: char| c.is_control() && c != '\n' && c != '\t', " ");
    if text.len() > MAX_NOTES_BYTES {
        let end = (0..=MAX_NOTES_BYTES).rfind(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or(0));
        notes.push(Note::NotesCut);
    }
    Some(text).filter(|text| !text.trim().is_empty())
}

/// Cuts tags that are too long or too many, and removes their commas.
pub(super) fn fit_tags(tags: &mut Vec<String>, notes: &mut Vec<Note>) {
    let mut is_changed = false;
    for tag in tags.iter_mut() {
        if tag.contains(|c: char| c == ',' || c.is_control()) {
            *tag = one_line(&tag.replace(',', " "));
            is_changed = true;
        }
        is_changed |= cut(tag, MAX_TAG_LENGTH);
    }
    tags.retain(|tag| !tag.is_empty());
    if tags.len() > MAX_TAGS {
        tags.sort_unstable();
        tags.dedup();
        is_changed |= tags.len() > MAX_TAGS;
        tags.truncate(MAX_TAGS);
    }
    if is_changed {
        notes.push(Note::TagsChanged);
    }
}

fn cut(text: &mut String, characters: usize) -> bool {
    let Some((end, _)) = text.char_indices().nth(characters) else { return false };
    text.truncate(text[..end].trim_end().len());
    true
}
