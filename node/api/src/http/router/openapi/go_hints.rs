//! The extensions of the OpenAPI document that oapi-codegen needs for a correct Go client. Other generators ignore them.

use std::collections::BTreeMap;

use serde_json::Value;
use utoipa::openapi::RefOr;
use utoipa::openapi::path::Operation;
use utoipa::openapi::schema::{AnyOf, Array, ArrayItems, OneOf, Schema, SchemaType, Type};

/// Adds the extensions to the document's named schemas.
pub(super) fn add(schemas: &mut BTreeMap<String, RefOr<Schema>>, operations: &[&Operation]) {
    schemas.values_mut().for_each(omit_unset_fields);
    // The generator declares its own type `<OperationId>Response`, so a schema with that name wouldn't compile.
    for id in operations.iter().filter_map(|operation| operation.operation_id.as_deref()) {
        let name: String = id.split('_').map(capitalized).collect();
        if let Some(RefOr::T(schema)) = schemas.get_mut(&format!("{name}Response")) {
            extend(schema, "x-go-name", format!("{name}Result").into());
        }
    }
}

/// Without `x-omitempty`, the client sends each unset nullable field as `null`, by which a `PATCH` removes its value.
fn omit_unset_fields(schema: &mut RefOr<Schema>) {
    let RefOr::T(schema) = schema else { return };
    match schema {
        Schema::Object(object) => {
            for (name, property) in &mut object.properties {
                omit_unset_fields(property);
                if let RefOr::T(property) = property
                    && is_nullable(property)
                    && !object.required.contains(name)
                {
                    extend(property, "x-omitempty", true.into());
                }
            }
        }
        Schema::Array(Array { items: ArrayItems::RefOrSchema(item), .. }) => omit_unset_fields(item),
        Schema::OneOf(one_of) => one_of.items.iter_mut().for_each(omit_unset_fields),
        Schema::AllOf(all_of) => all_of.items.iter_mut().for_each(omit_unset_fields),
        _ => {}
    }
}

fn is_nullable(schema: &Schema) -> bool {
    let has_null = |types: &SchemaType| match types {
        SchemaType::Type(only) => *only == Type::Null,
        SchemaType::Array(several) => several.contains(&Type::Null),
        SchemaType::AnyValue => false,
    };
    match schema {
        Schema::Object(object) => has_null(&object.schema_type),
        Schema::Array(array) => has_null(&array.schema_type),
        Schema::OneOf(OneOf { items, .. }) | Schema::AnyOf(AnyOf { items, .. }) => {
            items.iter().any(|item| matches!(item, RefOr::T(item) if is_nullable(item)))
        }
        _ => false,
    }
}

fn extend(schema: &mut Schema, name: &str, value: Value) {
    let extensions = match schema {
        Schema::Object(object) => &mut object.extensions,
        Schema::Array(array) => &mut array.extensions,
        Schema::OneOf(one_of) => &mut one_of.extensions,
        Schema::AllOf(all_of) => &mut all_of.extensions,
        Schema::AnyOf(any_of) => &mut any_of.extensions,
        _ => return,
    };
    extensions.get_or_insert_default().insert(name.to_owned(), value);
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}
