//! Finds the paths by which a Rust file reaches other parts of its crate, without a compiler.

/// What a file imports outside its tests.
#[derive(Default)]
pub(super) struct Imports<'a> {
    /// Paths that start at the crate root.
    pub(super) from_root: Vec<Import<'a>>,
    /// Modules in other files that it declares for tests only.
    pub(super) test_modules: Vec<&'a str>,
}

/// A path from the crate root.
pub(super) struct Import<'a> {
    /// Its first segment.
    pub(super) first: &'a str,
    /// The name that a `use` of it defines.
    pub(super) name: &'a str,
    pub(super) line: usize,
}

impl<'a> Imports<'a> {
    /// Reads a file whose module is `depth` levels below the crate root.
    pub(super) fn of(text: &'a str, depth: usize) -> Imports<'a> {
        let (tokens, lines) = tokens(text);
        let (mut imports, mut at) = (Imports::default(), 0);
        // For each open brace, whether it belongs to a module.
        let mut braces = Vec::new();
        while at < tokens.len() {
            let depth = depth + braces.iter().filter(|is_module| **is_module).count();
            match tokens[at..] {
                ["#", "[", "cfg", "(", "test", ")", "]", ..] => {
                    let item = item(&tokens[at + 7..]);
                    if let [.., "mod", name, ";"] = item {
                        imports.test_modules.push(name);
                    }
                    at += 7 + item.len();
                }
                ["use", ..] | ["crate" | "super", "::", ..] => {
                    let (line, mut paths) = (lines[at], Vec::new());
                    at += usize::from(tokens[at] == "use");
                    read_tree(&tokens, &mut at, Vec::new(), &mut paths);
                    imports.from_root.extend(paths.iter().filter_map(|path| {
                        Some(Import { first: first_below_root(path, depth)?, name: path.last()?, line })
                    }));
                }
                ["mod", _, "{", ..] => {
                    braces.push(true);
                    at += 3;
                }
                _ => {
                    match tokens[at] {
                        "{" => braces.push(false),
                        "}" => _ = braces.pop(),
                        _ => {}
                    }
                    at += 1;
                }
            }
        }
        imports
    }
}

/// None if the path does not pass through the crate root.
fn first_below_root<'a>(path: &[&'a str], depth: usize) -> Option<&'a str> {
    let supers = path.iter().take_while(|segment| **segment == "super").count();
    match path {
        ["crate", first, ..] => Some(first),
        ["self", first, ..] if depth == 0 => Some(first),
        _ => path.get(supers).copied().filter(|_| supers == depth),
    }
}

/// Reads `a::{b, c::d as e}` as the paths `a b` and `a c d e`.
fn read_tree<'a>(tokens: &[&'a str], at: &mut usize, mut path: Vec<&'a str>, paths: &mut Vec<Vec<&'a str>>) {
    while let Some(&token) = tokens.get(*at) {
        *at += 1;
        if token == "{" {
            while tokens.get(*at).is_some_and(|token| *token != "}") {
                read_tree(tokens, at, path.clone(), paths);
                *at += usize::from(tokens.get(*at) == Some(&","));
            }
            *at += 1;
            return;
        }
        path.push(token);
        if !matches!(tokens.get(*at), Some(&("::" | "as"))) {
            break;
        }
        *at += 1;
    }
    paths.push(path);
}

/// The item, field or statement with which the tokens begin.
fn item<'a, 'b>(tokens: &'b [&'a str]) -> &'b [&'a str] {
    let (mut depth, mut has_generics) = (0, false);
    for (at, token) in tokens.iter().enumerate() {
        match (*token, depth) {
            ("(" | "[" | "{", _) => depth += 1,
            (")" | "]" | "}", 0) => return &tokens[..at],
            ("}", 1) | (";", 0) => return &tokens[..=at],
            (")" | "]" | "}", _) => depth -= 1,
            ("fn" | "impl" | "struct" | "enum" | "type" | "const" | "static", 0) => has_generics = true,
            (",", 0) if !has_generics => return &tokens[..=at],
            _ => {}
        }
    }
    tokens
}

/// Words and punctuation, and the line of each. Comments, strings and characters are left out.
fn tokens(text: &str) -> (Vec<&str>, Vec<usize>) {
    let (mut tokens, mut lines, mut rest, mut line) = (Vec::new(), Vec::new(), text, 1);
    while let Some(first) = rest.chars().next() {
        let ignored = comment_length(rest).or_else(|| literal_length(rest));
        let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        let length = if rest.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
        let (token, after) = rest.split_at(ignored.unwrap_or(length));
        if ignored.is_none() && !first.is_whitespace() {
            tokens.push(token);
            lines.push(line);
        }
        line += token.matches('\n').count();
        rest = after;
    }
    (tokens, lines)
}

fn comment_length(text: &str) -> Option<usize> {
    if text.starts_with("//") {
        return text.find('\n').or(Some(text.len()));
    }
    let mut at = text.starts_with("/*").then_some(2)?;
    while !text[at..].starts_with("*/") {
        let nested = text[at..].starts_with("/*").then(|| comment_length(&text[at..]));
        at += nested.unwrap_or_else(|| text[at..].chars().next().map(char::len_utf8))?;
    }
    Some(at + 2)
}

fn literal_length(text: &str) -> Option<usize> {
    if let Some(raw) = ["r", "br"].iter().find_map(|start| text.strip_prefix(start)) {
        let hashes = &raw[..raw.find(|c| c != '#')?];
        let body = raw[hashes.len()..].strip_prefix('"')?;
        return Some(text.len() - body.len() + body.find(&format!("\"{hashes}"))? + 1 + hashes.len());
    }
    let mut chars = text.char_indices();
    let quote = chars.next().map(|(_, c)| c).filter(|c| matches!(c, '"' | '\''))?;
    // A lifetime has no closing quote.
    if quote == '\'' && !text[1..].starts_with('\\') && text.chars().nth(2) != Some('\'') {
        return None;
    }
    while let Some((at, c)) = chars.next() {
        if c == quote {
            return Some(at + 1);
        } else if c == '\\' {
            chars.next();
        }
    }
    None
}
