//! Enums whose variants appear in metrics and logs.

/// Declares an enum with a label for each variant. Metric label values are public and must not change, so each label is
/// written out and survives a renamed variant.
macro_rules! labelled_enum {
    ($(#[$doc:meta])* pub enum $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $label:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name { $($(#[$variant_doc])* $variant,)+ }

        impl $name {
            /// Every variant.
            pub const ALL: [Self; [$($label),+].len()] = [$(Self::$variant),+];

            /// The variant's label in metrics and logs.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $label,)+ }
            }
        }
    };
}

pub(crate) use labelled_enum;
