//! The entry points for programs and visitors: the public port ([`http`]), the Redis protocol ([`resp`]) and the admin
//! port ([`admin`]). They translate requests for the use cases, and errors for clients ([`problem`]).

pub mod admin;
pub mod diagnosis;
pub mod format;
pub mod http;
pub mod problem;
pub mod resp;
pub mod tls;
