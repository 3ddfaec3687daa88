//! The expressions that only some kernels have. A kernel refuses a whole table for one unknown expression, so a speaker
//! tries the dialects in turn.

/// The expressions with which a table is written.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Dialect {
    pub(super) duplicator: Duplicator,
    /// The group of this speaker's packet log. Without one, a rule reports nothing.
    pub(super) log_group: Option<u16>,
}

/// The expression that sends a copy of a packet. Both call the same function of the kernel.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Duplicator {
    /// nftables' own.
    #[default]
    Dup,
    /// The target of iptables, through `nft_compat`. The kernel of Talos has only this one.
    Tee,
}

impl Dialect {
    /// The dialects to try if the kernel refuses this one, with the best first.
    pub(super) fn fallbacks(self) -> Vec<Self> {
        let mut fallbacks = vec![Self { duplicator: Duplicator::Tee, ..self }];
        if self.log_group.is_some() {
            fallbacks.extend([Duplicator::Dup, Duplicator::Tee].map(|duplicator| Self { duplicator, log_group: None }));
        }
        fallbacks
    }
}
