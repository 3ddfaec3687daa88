//! Checks the order of modules that the architecture states, which keeps import loops out.

use std::fs;

use crate::support::{files, read, repository};

#[test]
fn each_module_imports_only_those_before_it() {
    let page = read("docs/development/architecture.md");
    let (_, table) = page.split_once("| directory | order of its modules |\n|---|---|\n").unwrap();

    let mut violations = Vec::new();
    for row in table.lines().take_while(|line| line.starts_with('|')) {
        let names = Vec::from_iter(row.split('`').skip(1).step_by(2));
        violations.extend(violations_in(names[0], &names[1..]));
    }
    assert!(violations.is_empty(), "{violations:#?}");
}

#[test]
fn imports_are_found_in_every_form() {
    let code =
        "use crate::one::Item;\nuse crate::{two, three::{a, b}};\n// crate::comment\nsuper::super::four::call();";
    assert_eq!(imports(code, "crate::"), ["one", "two", "three"]);
    assert_eq!(imports(code, "super::super::"), ["four"]);
}

fn violations_in(directory: &str, order: &[&str]) -> Vec<String> {
    let root = repository().join(directory);
    let absolute = format!("crate{}::", directory.split_once("src").unwrap().1.replace('/', "::"));

    let mut violations = Vec::new();
    for file in files(&root) {
        let Some(name) = file.strip_prefix(&root).unwrap().to_str().unwrap().strip_suffix(".rs") else { continue };
        let path = Vec::from_iter(name.split('/'));
        if path.iter().any(|part| ["lib", "tests", "testing"].contains(part)) {
            continue;
        }
        let Some(position) = order.iter().position(|module| *module == path[0]) else {
            violations.push(format!("the row of {directory} lacks {}", path[0]));
            continue;
        };

        let text = fs::read_to_string(&file).unwrap();
        let code = text.split("\nmod tests {").next().unwrap();
        for module in [imports(code, &absolute), imports(code, &"super::".repeat(path.len()))].concat() {
            if order[position + 1..].contains(&module.as_str()) {
                violations.push(format!("{directory}/{name}.rs imports {module}"));
            }
        }
    }
    violations
}

/// The names that follow `prefix` in paths, outside comments.
fn imports(code: &str, prefix: &str) -> Vec<String> {
    let code = String::from_iter(code.lines().filter_map(|line| line.split("//").next()));
    let first_word = |text: &str| {
        String::from_iter(text.trim_start().chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_'))
    };

    let mut names = Vec::new();
    for rest in code.split(prefix).skip(1) {
        if !rest.starts_with('{') {
            names.push(first_word(rest));
            continue;
        }

        let mut depth = 0;
        for (position, character) in rest.char_indices() {
            depth += i32::from(character == '{') - i32::from(character == '}');
            match (depth, character) {
                (0, _) => break,
                (1, '{' | ',') => names.push(first_word(&rest[position + 1..])),
                _ => {}
            }
        }
    }
    names
}
