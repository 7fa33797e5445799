//! A serde deserializer over a [`Node`]. It applies Go's matching rules and tracks the path of each value.

use std::cell::RefCell;

use serde::{
    de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor, value::StrDeserializer},
    forward_to_deserialize_any,
};

use super::{JsonError, Problem, UnknownKey, is_comment_key, key_path, node::Node};

/// Deserializes one value of a document.
pub(super) struct NodeDeserializer<'a> {
    node: &'a Node,
    path: String,
    /// Shared by all values of the document.
    unknown_keys: &'a RefCell<Vec<UnknownKey>>,
}

impl<'a> NodeDeserializer<'a> {
    pub(super) fn root(node: &'a Node, unknown_keys: &'a RefCell<Vec<UnknownKey>>) -> Self {
        Self { node, path: String::new(), unknown_keys }
    }

    fn child(&self, node: &'a Node, path: String) -> Self {
        Self { node, path, unknown_keys: self.unknown_keys }
    }

    /// Deserializes this value, and adds its path to any error.
    fn read<'de, S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, JsonError> {
        let path = self.path.clone();
        seed.deserialize(self).map_err(|error| error.at(&path))
    }

    fn wrong_type<T>(&self, expected: &str) -> Result<T, JsonError> {
        let expected = format!("{expected}, not {}", self.node.type_name());
        Err(JsonError::new(Problem::Expected(expected)))
    }

    /// Returns the value as an integer of type `T`, whose range `expected` describes.
    fn integer<T: TryFrom<i128>>(&self, expected: &str) -> Result<T, JsonError> {
        let value = match self.node {
            Node::Integer(value) => T::try_from(*value).ok(),
            Node::Float(_) => None,
            _ => return self.wrong_type(expected),
        };
        value.ok_or_else(|| JsonError::new(Problem::Expected(expected.to_owned())))
    }

    /// Pairs each field with the last non-null member that matches it, and records the members that match no field.
    fn match_fields(
        &self,
        members: &'a [(String, Node)],
        fields: &'static [&'static str],
    ) -> Vec<(&'a str, Self)> {
        let mut matched = Vec::new();
        for (key, node) in members.iter().filter(|(_, node)| !node.is_null()) {
            if let Some(&field) = fields.iter().find(|field| field.eq_ignore_ascii_case(key)) {
                matched.retain(|(earlier, _)| *earlier != field);
                matched.push((field, self.child(node, key_path(&self.path, key))));
            } else if !is_comment_key(key) {
                let (parent, name) = (self.path.clone(), key.clone());
                let key = UnknownKey { parent, name, accepted: fields };
                self.unknown_keys.borrow_mut().push(key);
            }
        }
        matched
    }
}

/// Gives a visitor the elements of an array, or the members of an object.
struct Children<'a, I> {
    children: I,
    /// The value whose key was just read.
    value: Option<NodeDeserializer<'a>>,
}

impl<I> Children<'_, I> {
    fn new(children: I) -> Self {
        Self { children, value: None }
    }
}

impl<'de, 'a, I: Iterator<Item = NodeDeserializer<'a>>> SeqAccess<'de> for Children<'a, I> {
    type Error = JsonError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, JsonError> {
        self.children.next().map(|element| element.read(seed)).transpose()
    }
}

impl<'de, 'a, I> MapAccess<'de> for Children<'a, I>
where
    I: Iterator<Item = (&'a str, NodeDeserializer<'a>)>,
{
    type Error = JsonError;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, JsonError> {
        let Some((key, value)) = self.children.next() else { return Ok(None) };
        self.value = Some(value);
        seed.deserialize(StrDeserializer::new(key)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, JsonError> {
        self.value.take().expect("serde reads a key before its value").read(seed)
    }
}

impl<'de> Deserializer<'de> for NodeDeserializer<'_> {
    type Error = JsonError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        match self.node {
            Node::Null => visitor.visit_unit(),
            Node::Bool(value) => visitor.visit_bool(*value),
            Node::Integer(value) => match i64::try_from(*value) {
                Ok(value) => visitor.visit_i64(value),
                Err(_) => visitor.visit_u64(self.integer("an integer")?),
            },
            Node::Float(value) => visitor.visit_f64(*value),
            Node::String(value) => visitor.visit_str(value),
            Node::Array(_) => self.deserialize_seq(visitor),
            Node::Object(members) => {
                let members = members.iter().filter(|(_, node)| !node.is_null());
                visitor.visit_map(Children::new(members.map(|(key, node)| {
                    (key.as_str(), self.child(node, key_path(&self.path, key)))
                })))
            }
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        let Node::Bool(value) = self.node else { return self.wrong_type("true or false") };
        visitor.visit_bool(*value)
    }

    fn deserialize_u16<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        visitor.visit_u16(self.integer("an integer from 0 to 65535")?)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        visitor.visit_u64(self.integer("a non-negative integer")?)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        visitor.visit_i64(self.integer("an integer")?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        let Node::String(value) = self.node else { return self.wrong_type("a string") };
        visitor.visit_str(value)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        if self.node.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, JsonError> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, JsonError> {
        let Node::Array(elements) = self.node else { return self.wrong_type("an array") };
        let present = elements.iter().enumerate().filter(|(_, node)| !node.is_null());
        let children =
            present.map(|(index, node)| self.child(node, format!("{}[{index}]", self.path)));
        visitor.visit_seq(Children::new(children))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, JsonError> {
        let matched = match self.node {
            Node::Object(members) => self.match_fields(members, fields),
            // Only the top-level value can be null here.
            Node::Null => Vec::new(),
            _ => return self.wrong_type("an object"),
        };
        visitor.visit_map(Children::new(matched.into_iter()))
    }

    forward_to_deserialize_any! {
        i8 i16 i32 u8 u32 f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct map enum
        identifier ignored_any
    }
}
