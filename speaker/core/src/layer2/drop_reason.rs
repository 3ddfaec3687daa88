//! The reasons for which the parsers and the responder drop a frame.

use crate::labels::labelled_enum;

labelled_enum! {
    /// Why a received frame was ignored, or an outgoing frame was discarded.
    pub enum DropReason {
        /// The frame is too short.
        Truncated = "Truncated",
        /// The frame has a VLAN tag, so it belongs to the responder of a sub-interface.
        VlanTagged = "VlanTagged",
        /// The frame is neither ARP nor NDP, or has an IPv6 extension header.
        OtherProtocol = "OtherProtocol",
        /// The destination is another host, or a group that the protocol does not use.
        NotForUs = "NotForUs",
        /// The ARP packet is not for IPv4 over Ethernet.
        UnsupportedArp = "UnsupportedArp",
        /// The packet is neither a request nor a reply.
        UnknownOperation = "UnknownOperation",
        /// The NDP hop limit is not 255, so a router forwarded the packet.
        Forwarded = "Forwarded",
        /// The NDP checksum is wrong.
        BadChecksum = "BadChecksum",
        /// The NDP message fails another check of RFC 4861 §7.1.
        InvalidNdp = "InvalidNdp",
        /// The sender's MAC or IP address is not valid for a host.
        BadSender = "BadSender",
        /// This node sent the frame.
        OwnFrame = "OwnFrame",
        /// The request is for an address that this node does not answer for, or is still probing.
        NotAnswered = "NotAnswered",
        /// The reply concerns none of our addresses.
        UnrelatedReply = "UnrelatedReply",
        /// A member used one of our addresses without announcing it, as in a reply during a hand-over.
        MemberReply = "FellowsAnswer",
        /// A member on the minority side announced one of our addresses, so the responder announced it again. This is
        /// normal when a partition heals. Otherwise that member can send but not receive.
        MinorityAnnouncement = "Outvoted",
        /// An outgoing frame was cancelled because a member announced its address first.
        Overtaken = "Overtaken",
        /// An outgoing frame was discarded because the output queue was full.
        OutputsFull = "OutputsFull",
    }
}
