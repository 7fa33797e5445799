//! Sizes as users write them in flags and configuration files: `4096`, `500MB`, `1.5 GiB`, `2G`.

/// The prefixes of the units, in ascending order of their powers.
const PREFIXES: [&str; 5] = ["", "k", "m", "g", "t"];

/// Why a text is not a size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    /// The number or the unit is invalid.
    #[error("invalid size")]
    Invalid,
    /// The size does not fit in 64 bits.
    #[error("size out of range")]
    OutOfRange,
}

/// Parses a size in bytes. `MB` is a power of 1000, and `MiB` a power of 1024. The `B` is optional, and case is ignored.
///
/// # Errors
/// The text is not a size, or the size is too large.
pub fn parse(text: &str) -> Result<u64, SizeError> {
    let unit_start = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(unit_start);
    let unit_bytes = bytes_of_unit(unit.trim_start()).ok_or(SizeError::Invalid)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().map_err(|_| SizeError::Invalid)?;
    let scale = || {
        let divisor = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
        // Round up: zero would disable a limit.
        digits.checked_mul(unit_bytes)?.div_ceil(divisor).try_into().ok()
    };
    scale().ok_or(SizeError::OutOfRange)
}

fn bytes_of_unit(unit: &str) -> Option<u128> {
    let unit = unit.to_ascii_lowercase();
    let unit = unit.strip_suffix('b').unwrap_or(&unit);
    let (prefix, base) = unit.strip_suffix('i').map_or((unit, 1000_u128), |prefix| (prefix, 1024));
    let (power, _) = (0..).zip(PREFIXES).find(|(_, known)| *known == prefix)?;
    Some(base.pow(power))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_take_decimal_and_binary_units() {
        for (text, bytes) in [
            ("4096", 4096),
            ("2000000.0", 2_000_000),
            ("0B", 0),
            ("0.1B", 1),
            ("10MB", 10_000_000),
            ("10 mb", 10_000_000),
            ("10M", 10_000_000),
            ("1.5GiB", 3 << 29),
            (".5Ti", 1 << 39),
        ] {
            assert_eq!(parse(text), Ok(bytes), "{text:?}");
        }
        for text in ["", "MB", ".MB", "-1MB", "1.2.3MB", "1MBs", "1é"] {
            assert_eq!(parse(text), Err(SizeError::Invalid), "{text:?}");
        }
        for text in ["20000000TB", "18446744073709551616"] {
            assert_eq!(parse(text), Err(SizeError::OutOfRange), "{text:?}");
        }
    }
}
