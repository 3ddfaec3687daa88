//! Keeps a generated table of the manual equal to the code. The tests of several packages include this file.
//!
//! A table stands between the lines `<!-- generated: NAME -->` and `<!-- end -->`. `make docs` rewrites it.

use std::{env, fs, path::Path};

/// Checks that the table `name` of `docs/PAGE` has this header and these rows. With `LBSTACK_WRITE_DOCS`, writes it.
pub(crate) fn table<const N: usize>(page: &str, name: &str, header: [&str; N], rows: &[[String; N]]) {
    assert!(!rows.is_empty(), "the table {name} has no rows");
    let mut wanted = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        wanted += &format!("| {} |\n", row.each_ref().map(|cell| cell.replace('|', "\\|")).join(" | "));
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(page);
    let text = fs::read_to_string(&path).expect(page);
    let marker = format!("<!-- generated: {name} -->\n");
    let (before, rest) = text.split_once(&marker).unwrap_or_else(|| panic!("docs/{page} lacks {marker}"));
    let (present, after) = rest.split_at(rest.find("<!-- end -->").expect("the table has an end"));
    if env::var_os("LBSTACK_WRITE_DOCS").is_some() {
        fs::write(&path, [before, &marker, &wanted, after].concat()).expect(page);
    } else {
        assert!(present == wanted, "docs/{page} is stale: run make docs. The table {name} should be:\n{wanted}");
    }
}
