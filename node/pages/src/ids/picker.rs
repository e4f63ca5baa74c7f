//! The field in which a form names its namespace.

use askama::Template;

/// With more namespaces than this, people type the name.
const MOST_CHOICES: usize = 100;

#[derive(Template)]
#[template(path = "ids_picker.html")]
pub(super) struct Picker<'a> {
    /// The HTML `id` of the field.
    id: &'static str,
    control: Control,
    names: Vec<&'a str>,
    chosen: &'a str,
}

enum Control {
    Hidden,
    Select,
    /// A text field that suggests the names.
    Typed,
}

impl<'a> Picker<'a> {
    /// `are_all` is false if other names are possible too, for example because of a pattern.
    pub(super) fn among(id: &'static str, mut names: Vec<&'a str>, are_all: bool, chosen: &'a str) -> Self {
        let control = if are_all && names.len() <= MOST_CHOICES { Control::Select } else { Control::Typed };
        names.truncate(MOST_CHOICES);
        Self { id, control, names, chosen }
    }

    /// For the page of one namespace.
    pub(super) const fn only(chosen: &'a str) -> Self {
        Self { id: "", control: Control::Hidden, names: Vec::new(), chosen }
    }

    /// Whether there is nothing to choose.
    pub(super) const fn is_empty(&self) -> bool {
        matches!(self.control, Control::Select) && self.names.is_empty()
    }
}
