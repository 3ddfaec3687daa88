use super::*;

#[test]
fn every_file_format_gives_the_same_values() {
    for text in [
        "# site\r\nexport ASN=\"64512\"\r\n",
        "ASN: 64512",
        "kind: ConfigMap\ndata: {ASN: '64512'}",
        "kind: Kustomization\nspec: {postBuild: {substitute: {ASN: '64512'}}}",
    ] {
        assert_eq!(parse_file("f", text.into()).unwrap(), [("ASN".to_owned(), "64512".to_owned())], "{text}");
    }
}
