//! The one value that membership gives to BGP, for `fastFailover.routes`.

/// How often the speakers have lowered their MED. It only grows, and two values merge to their maximum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MedCounter(pub u32);

/// This node's knowledge of the counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MedState {
    /// The speaker is starting, and other members may have a higher value.
    Learning(MedCounter),
    /// The speaker has the other members' value, or cannot get it.
    Known(MedCounter),
}

impl MedState {
    /// The highest value so far.
    #[must_use]
    pub fn counter(self) -> MedCounter {
        let (Self::Learning(counter) | Self::Known(counter)) = self;
        counter
    }

    /// Combines two states. The counter never falls, and a speaker never returns to learning.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let counter = self.counter().max(other.counter());
        match (self, other) {
            (Self::Learning(_), Self::Learning(_)) => Self::Learning(counter),
            (Self::Known(_), _) | (_, Self::Known(_)) => Self::Known(counter),
        }
    }
}
