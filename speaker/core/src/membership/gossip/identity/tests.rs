//! Which identity holds, and how one is written.

use foca::Identity as _;

use super::super::tests::identity;
use super::*;

fn v4(incarnation: u64, boot: u64, last: u8) -> Identity {
    Identity::new(NodeId(1), Incarnation(incarnation), boot, SocketAddr::from(([10, 0, 0, last], 7945)))
}

#[test]
fn the_higher_incarnation_wins_then_the_boot_then_the_address() {
    let rising = [v4(1, 9, 9), v4(2, 1, 9), v4(2, 2, 1), v4(2, 2, 2), v4(3, 0, 0)];
    for (index, one) in rising.iter().enumerate() {
        for (other_index, other) in rising.iter().enumerate() {
            assert_eq!(one.win_addr_conflict(other), index > other_index, "{one:?} {other:?}");
            assert_eq!(one.addr(), other.addr());
        }
    }
}

#[test]
fn a_renewed_identity_wins_over_the_former() {
    let renewed = v4(4, 2, 1).renew().expect("there is a next incarnation");
    assert_eq!((renewed.incarnation(), renewed.boot(), renewed.address()), (Incarnation(5), 2, v4(4, 2, 1).address()));
    assert!(renewed.win_addr_conflict(&v4(4, 2, 1)));
}

#[test]
fn identity_ignores_ipv6_scope_and_flow_label() {
    let scoped = SocketAddr::V6(std::net::SocketAddrV6::new("fe80::1".parse().expect("an address"), 7945, 3, 4));
    let plain: SocketAddr = "[fe80::1]:7945".parse().expect("an address");
    assert_eq!(Identity::new(NodeId(1), Incarnation(1), 1, scoped), Identity::new(NodeId(1), Incarnation(1), 1, plain));
}

#[test]
fn identity_is_encoded_with_its_fields_in_order() {
    let mut bytes = Vec::new();
    foca::Codec::encode_member(&mut foca::PostcardCodec, &foca::Member::alive(identity(0x21)), &mut bytes)
        .expect("room enough");
    let expected = [0, 0, 0, 0, 0, 0, 0, 0x21, 1, 0, 0, 0, 0, 0, 0, 0, 0x21, 0, 10, 0, 0, 0x21, 0x89, 0x3e, 0, 0];
    assert_eq!(bytes, expected);
}

#[test]
fn invalid_identity_is_rejected() {
    let read = |bytes: &[u8]| {
        foca::Codec::<Identity>::decode_member(&mut foca::PostcardCodec, bytes).map(|member| *member.id()).ok()
    };
    let with = |incarnation: &[u8], address: &[u8]| {
        [&[0, 0, 0, 0, 0, 0, 0, 1][..], incarnation, &[0; 8], address, &[0, 0]].concat()
    };
    let good = [0, 10, 0, 0, 1, 0x89, 0x3e];
    assert!(read(&with(&[1], &good)).is_some(), "the control");
    let endless = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01];
    assert_eq!(read(&with(&endless, &good)), None, "an incarnation that cannot grow");
    assert_eq!(read(&with(&[1], &[0, 0, 0, 0, 0, 0x89, 0x3e])), None, "no address");
    assert_eq!(read(&with(&[1], &[0, 10, 0, 0, 1, 0])), None, "no port");
    assert_eq!(read(&with(&[1], &[0, 10, 0, 0])), None, "cut off");
}
