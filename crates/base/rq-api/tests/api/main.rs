//! The wire formats of the API. All suites are in one binary, which is linked only once.

mod params;
mod results;
mod statement;
