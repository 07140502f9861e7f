/// Declares an enum whose variants have fixed numbers and names.
macro_rules! numbered {
    ($(#[$doc:meta])* $type:ident { $($variant:ident = $code:literal $name:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum $type {
            $($variant = $code,)+
        }

        impl $type {
            pub const VALUES: &'static [$type] = &[$($type::$variant),+];

            pub fn code(self) -> i8 {
                self as i8
            }

            /// Returns the variant with this code, if any. Codes that only ACL filters use, such as ANY, have no
            /// variant.
            pub fn from_code(code: i8) -> Option<$type> {
                $type::VALUES.iter().copied().find(|value| value.code() == code)
            }

            pub fn from_name(name: &str) -> Option<$type> {
                $type::VALUES.iter().copied().find(|value| value.name() == name)
            }

            /// The name that tools print.
            pub fn name(self) -> &'static str {
                match self {
                    $($type::$variant => $name,)+
                }
            }
        }
    };
}

pub(crate) use numbered;
