//! Splits the steps of a long run into parts that can run on their own, in any order.

use crate::runner::Length;
use crate::steps::{STEPS, Step};
use std::ops::Range;
use std::time::Duration;

/// The budget of every part of a long run. A step that outgrows it gets more parts.
const LONG_BUDGET: Duration = Duration::from_mins(40);

/// A step, or an equal share of its tests or seeds.
#[derive(Clone, Copy)]
pub(crate) struct Part {
    pub(crate) step: &'static Step,
    pub(crate) budget: Duration,
    index: usize,
    count: usize,
}

impl Part {
    /// The parts of a whole run.
    pub(crate) fn all(length: Length) -> Vec<Part> {
        let of_step = |step: &'static Step| {
            let (count, budget) = match (length, step.budget) {
                (Length::Long, _) => (step.long_parts, LONG_BUDGET),
                (Length::Short, Some(seconds)) => (1, Duration::from_secs(seconds)),
                (Length::Short, None) => (0, Duration::ZERO),
            };
            (0..count).map(move |index| Part { step, budget, index, count })
        };
        STEPS.iter().flat_map(of_step).collect()
    }

    /// Such as `simulation 3/20`.
    pub(crate) fn name(&self) -> String {
        match self.count {
            1 => self.step.name.to_owned(),
            count => format!("{} {}/{count}", self.step.name, self.index + 1),
        }
    }

    /// This part's items. They are dealt out in turn, since slow tests are often neighbours.
    pub(crate) fn share<T>(&self, items: Vec<T>) -> Vec<T> {
        items.into_iter().skip(self.index).step_by(self.count).collect()
    }

    /// This part's seeds, of `0..total`.
    pub(crate) fn seeds(&self, total: usize) -> Range<usize> {
        total * self.index / self.count..total * (self.index + 1) / self.count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_step_have_each_test_and_seed_once() {
        let (all, items) = (Part::all(Length::Long), Vec::from_iter(0..101));
        for step in STEPS {
            let parts = || all.iter().filter(|part| part.step.name == step.name);
            let mut tests: Vec<usize> = parts().flat_map(|part| part.share(items.clone())).collect();
            tests.sort_unstable();
            assert_eq!(tests, items, "{}", step.name);
            assert_eq!(Vec::from_iter(parts().flat_map(|part| part.seeds(101))), items, "{}", step.name);
        }
    }

    #[test]
    fn the_name_of_a_part_selects_no_other() {
        let names: Vec<String> = Part::all(Length::Long).iter().map(Part::name).collect();
        for name in &names {
            assert_eq!(names.iter().filter(|other| other.contains(name)).count(), 1, "{name}");
        }
    }
}
