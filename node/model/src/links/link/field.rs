//! The fields of a link that a request can change, and what each is for. Updates and imports derive their rules from
//! this one list.

/// What a field is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldKind {
    Target,
    Names,
    /// Describes the link to its team. Visitors don't see it.
    Label,
    /// Keeps some visitors from the target.
    Protection,
    /// Changes the address that visitors get, but keeps nobody from the target.
    Forwarding,
    /// Changes how browsers and chats treat the link, but not where it leads.
    Presentation,
}

macro_rules! link_fields {
    ($($field:ident: $name:literal, $kind:ident;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum LinkField {
            $($field,)*
        }

        impl LinkField {
            /// In the order in which results list them.
            pub fn all() -> impl Iterator<Item = Self> {
                [$(Self::$field,)*].into_iter()
            }

            /// The name in the API. A point separates a part from its object, as in `social.title`.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$field => $name,)*
                }
            }

            pub const fn kind(self) -> FieldKind {
                match self {
                    $(Self::$field => FieldKind::$kind,)*
                }
            }
        }
    };
}

link_fields! {
    Url: "url", Target;
    Title: "title", Label;
    Notes: "notes", Label;
    Tags: "tags", Label;
    ValidFrom: "valid_from", Protection;
    ExpiresAt: "expires_at", Protection;
    ExpiredUrl: "expired_url", Forwarding;
    MaxVisits: "max_visits", Protection;
    Password: "password", Protection;
    Disabled: "disabled", Protection;
    ForwardQuery: "forward_query", Forwarding;
    ForwardPath: "forward_path", Forwarding;
    Rules: "rules", Protection;
    OtherNames: "other_names", Names;
    RedirectStatus: "redirect_status", Presentation;
    Social: "social", Presentation;
    SocialTitle: "social.title", Presentation;
    SocialDescription: "social.description", Presentation;
    SocialImage: "social.image", Presentation;
}

impl LinkField {
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|field| field.name() == name)
    }

    pub fn of_kinds(kinds: &[FieldKind]) -> impl Iterator<Item = Self> {
        Self::all().filter(|field| kinds.contains(&field.kind()))
    }

    /// The object of which this field is a part.
    pub fn parent(self) -> Option<Self> {
        Self::named(self.name().split_once('.')?.0)
    }
}
