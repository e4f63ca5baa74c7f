//! The general part of the OpenAPI document. The handlers describe the routes.

mod go_hints;

use utoipa::openapi::security::{ApiKey, ApiKeyValue, Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::server::Server;
use utoipa::openapi::{OpenApi, RefOr, Schema};
use utoipa::{Modify, OpenApi as Derive};

/// Requests refuse unknown fields in these objects. If the document said so, generated clients would also refuse the
/// answers of a release that adds a field.
const IN_REQUESTS_AND_ANSWERS: [&str; 4] = ["DisabledBody", "RuleBody", "ShortDomainSettings", "SocialBody"];

#[derive(Derive)]
#[openapi(
    info(
        title = "Stint",
        description = "Short links and unique IDs.\n\nErrors are RFC 9457 problems: their `type` is the URL of a page \
                       that explains the error. Every response has an `X-Request-Id`.\n\nIf you have signed in at \
                       `/login`, requests from your browser need no API key.",
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    tags(
        (name = "Links", description = "Create, show, change and delete links"),
        (name = "Short domains", description = "Further domains for short URLs"),
        (name = "Statistics", description = "How often, when and by whom links were followed"),
        (name = "Following", description = "Redirects and previews for visitors"),
        (name = "Ids", description = "Unique IDs for your own applications"),
        (name = "Keys", description = "API keys and what they allow"),
        (name = "Abuse", description = "Blocked domains, visitors' reports, and the audit log"),
        (name = "Operation", description = "The service's health, and the allocator cluster")
    ),
    modifiers(&KeyHeaders)
)]
struct Document;

/// The places where a request can have its API key.
struct KeyHeaders;

impl Modify for KeyHeaders {
    fn modify(&self, document: &mut OpenApi) {
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
        components
            .add_security_scheme("api_key", SecurityScheme::ApiKey(ApiKey::Header(ApiKeyValue::new("X-Api-Key"))));
        let in_query = ApiKeyValue::with_description("key", "Only for keys whose only scope is `links:shorten`");
        components.add_security_scheme("query_key", SecurityScheme::ApiKey(ApiKey::Query(in_query)));
    }
}

/// The document with these routes as JSON, pretty-printed, with a final line break. `base` is the path prefix under
/// which clients reach the server.
pub(super) fn to_json(routes: impl IntoIterator<Item = OpenApi>, base: &str) -> String {
    let mut document = routes.into_iter().fold(Document::openapi(), OpenApi::merge_from);
    // Swagger UI would show an empty section for a tag without routes.
    let operations = document.paths.paths.values().flat_map(|it| [&it.get, &it.post, &it.put, &it.patch, &it.delete]);
    let operations: Vec<_> = operations.flatten().collect();
    let used: Vec<_> = operations.iter().flat_map(|operation| &operation.tags).flatten().collect();
    document.tags.get_or_insert_default().retain(|tag| used.contains(&&tag.name));
    let schemas = &mut document.components.get_or_insert_default().schemas;
    go_hints::add(schemas, &operations);
    for name in IN_REQUESTS_AND_ANSWERS {
        if let Some(RefOr::T(Schema::Object(object))) = schemas.get_mut(name) {
            object.additional_properties = None;
        }
    }
    if !base.is_empty() {
        document.servers = Some(vec![Server::new(base)]);
    }
    let mut json = document.to_pretty_json().expect("the document is made of strings, numbers and lists");
    json.push('\n');
    json
}
