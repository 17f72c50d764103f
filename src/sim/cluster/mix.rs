//! The features and the faults of one simulation. Each seed leaves some out (swarm testing), because they hide each other:
//! a replaced disk forgets the stale state that a long absence has left, and frequent deletions leave nothing to compact.

use std::fmt;

use crate::base::defects::Defect;
use crate::io::random;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ingredient {
    /// Tables are compacted, and their tombstones stay for seconds only.
    Compaction,
    Retention,
    DeleteRecords,
    /// Writers of tables use transactions, and abort some.
    Transactions,
    Pipelines,
    FollowerReads,
    /// A broker stays down for longer than tombstones and records are kept.
    Absences,
    /// Brokers have two data directories, and one fails.
    FailedDirectories,
    /// Bits flip, and segment files vanish.
    Damage,
    /// Disks are slow, full or broken.
    DiskTroubles,
    NewDisks,
    Blackouts,
    NetworkTroubles,
    /// Leaders move while brokers cannot reach each other.
    Elections,
}

/// Each ingredient, with the percentage of seeds that have it.
const SHARES: [(Ingredient, u64); 14] = [
    (Ingredient::Compaction, 75),
    (Ingredient::Retention, 40),
    (Ingredient::DeleteRecords, 50),
    (Ingredient::Transactions, 75),
    (Ingredient::Pipelines, 50),
    (Ingredient::FollowerReads, 50),
    (Ingredient::Absences, 60),
    (Ingredient::FailedDirectories, 40),
    (Ingredient::Damage, 50),
    (Ingredient::DiskTroubles, 50),
    (Ingredient::NewDisks, 50),
    (Ingredient::Blackouts, 50),
    (Ingredient::NetworkTroubles, 70),
    (Ingredient::Elections, 70),
];

/// A set of ingredients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mix(u32);

impl Mix {
    /// Starts the random numbers of a seed. The mix takes the first ones, so no change of the broker changes it.
    pub(crate) fn draw(seed: u64) -> Mix {
        random::seed(seed);
        let drawn = SHARES.iter().filter(|it| random::below(100) < it.1);
        Mix(drawn.map(|it| 1_u32 << it.0 as u32).sum())
    }

    pub(crate) fn has(self, ingredient: Ingredient) -> bool {
        self.0 & (1 << ingredient as u32) != 0
    }

    /// False if this mix lacks an ingredient without which the defect does no harm.
    pub(crate) fn may_show(self, defect: Defect) -> bool {
        use Ingredient::{Absences, Compaction, Damage, DeleteRecords, Transactions};
        let needed: &[Ingredient] = match defect {
            Defect::StaleAbortsCount => &[Compaction, Transactions, Absences],
            Defect::OrphansCount => &[Compaction, Transactions, Damage],
            Defect::CutKeepsProducers => &[Transactions, DeleteRecords],
            Defect::RepairKeepsPrefix => &[Compaction, Absences, Damage],
            Defect::AbsenceKeepsPrefix => &[Compaction, Absences],
            _ => &[],
        };
        needed.iter().all(|it| self.has(*it))
    }
}

impl fmt::Display for Mix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = SHARES.iter().map(|it| it.0);
        let present = all.filter(|it| self.has(*it));
        f.debug_list().entries(present).finish()
    }
}
