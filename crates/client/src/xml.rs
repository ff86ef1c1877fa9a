//! Reads the fields of XML replies, which `esker_s3` has parsed and unescaped.

use esker_s3::xml::Element;

/// Reads the children of an XML element. A path is a name, or names separated by slashes such as `Report/Bucket`.
pub trait Fields {
    /// The children with this name.
    fn all(&self, name: &str) -> impl Iterator<Item = &Element>;

    /// The first element at a path.
    fn find(&self, path: &str) -> Option<&Element>;

    /// The text at a path; empty if there is none.
    fn field(&self, path: &str) -> &str {
        self.find(path).map_or("", |found| &found.text)
    }

    /// The text at a path, unless it is missing or empty.
    fn optional(&self, path: &str) -> Option<String> {
        Some(self.field(path)).filter(|text| !text.is_empty()).map(str::to_owned)
    }

    /// Takes a child; an empty element if there is none.
    fn into_child(self, name: &str) -> Element;
}

impl Fields for Element {
    fn all(&self, name: &str) -> impl Iterator<Item = &Element> {
        self.children.iter().filter(move |child| child.name == name)
    }

    fn find(&self, path: &str) -> Option<&Element> {
        path.split('/').try_fold(self, |parent, name| parent.children.iter().find(|child| child.name == name))
    }

    fn into_child(self, name: &str) -> Element {
        self.children.into_iter().find(|child| child.name == name).unwrap_or_default()
    }
}
