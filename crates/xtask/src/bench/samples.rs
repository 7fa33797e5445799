//! Summary statistics of a series: median, percentiles, minimum and maximum.

/// Values in ascending order. A NaN would sort last.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Samples {
    ascending: Vec<f64>,
}

impl FromIterator<f64> for Samples {
    fn from_iter<I: IntoIterator<Item = f64>>(values: I) -> Self {
        let mut ascending: Vec<f64> = values.into_iter().collect();
        ascending.sort_unstable_by(f64::total_cmp);
        Self { ascending }
    }
}

impl Samples {
    /// The number of values.
    pub(crate) fn len(&self) -> usize {
        self.ascending.len()
    }

    /// The sum of the values.
    pub(crate) fn sum(&self) -> f64 {
        self.ascending.iter().sum()
    }

    /// The smallest value.
    pub(crate) fn smallest(&self) -> Option<f64> {
        self.ascending.first().copied()
    }

    /// The largest value.
    pub(crate) fn largest(&self) -> Option<f64> {
        self.ascending.last().copied()
    }

    /// The median: the middle value, or the mean of the two middle values.
    pub(crate) fn median(&self) -> Option<f64> {
        let upper = *self.ascending.get(self.len() / 2)?;
        if self.len() % 2 == 1 {
            return Some(upper);
        }
        let lower = *self.ascending.get((self.len() / 2).checked_sub(1)?)?;
        Some(f64::midpoint(lower, upper))
    }

    /// The nearest-rank percentile.
    pub(crate) fn percentile(&self, percent: usize) -> Option<f64> {
        self.permille(percent * 10)
    }

    /// Like [`Self::percentile`], in thousandths.
    pub(crate) fn permille(&self, thousandths: usize) -> Option<f64> {
        let rank = (self.len() * thousandths).div_ceil(1000).max(1);
        self.ascending.get(rank - 1).copied()
    }
}

/// The median of values; NaN if there are none.
pub(super) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    values.into_iter().collect::<Samples>().median().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(values: &[f64]) -> Samples {
        values.iter().copied().collect()
    }

    #[test]
    fn the_median_lies_in_the_middle() {
        let cases: [(&[f64], Option<f64>); 5] = [
            (&[], None),
            (&[3.0], Some(3.0)),
            (&[9.0, 1.0], Some(5.0)),
            (&[9.0, 1.0, 2.0], Some(2.0)),
            (&[4.0, 1.0, 3.0, 100.0], Some(3.5)),
        ];
        for (values, median) in cases {
            assert_eq!(samples(values).median(), median, "{values:?}");
        }
    }

    #[test]
    fn percentiles_are_values_that_occurred() {
        let hundred: Samples = (1..=100).rev().map(f64::from).collect();
        for percent in [1, 50, 75, 99, 100] {
            let expected = f64::from(u32::try_from(percent).unwrap());
            assert_eq!(hundred.percentile(percent), Some(expected));
        }
        assert_eq!(hundred.percentile(0), Some(1.0));
        assert_eq!(samples(&[5.0, 7.0]).percentile(50), Some(5.0));
        assert_eq!(samples(&[5.0, 7.0]).percentile(51), Some(7.0));
        assert_eq!(samples(&[]).percentile(50), None);
    }

    #[test]
    fn extremes() {
        let three = samples(&[2.0, 3.0, 1.0]);
        assert_eq!((three.smallest(), three.largest(), three.len()), (Some(1.0), Some(3.0), 3));
        assert_eq!(samples(&[]).smallest(), None);
    }
}
