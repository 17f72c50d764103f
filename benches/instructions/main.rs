//! Counts the CPU instructions of the most frequent code paths with callgrind, on fixed inputs. Inputs are created
//! before the count begins. A copy of several kilobytes counts as one instruction for each byte, because it uses `rep
//! movsb`.
//!
//! `scripts/bench-gate.sh` runs them and compares with `benches/instructions.txt`. To look into one:
//! `cargo bench --profile counted --bench instructions -- produce_decode`, then `callgrind_annotate` on the file under
//! `target/gungraun`.

mod cluster;
mod inputs;
mod partition;
mod spread;
mod tls;
mod wire;

use gungraun::{Callgrind, LibraryBenchmarkConfig, main};

use cluster::cluster_scenarios;
use partition::partition_scenarios;
use spread::spread_scenarios;
use tls::tls_scenarios;
use wire::wire_scenarios;

/// The allocator of the broker.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

main!(
    // Do not simulate caches. Only instructions are compared, and their number is the same in every run.
    config = LibraryBenchmarkConfig::default().tool(Callgrind::with_args(["--cache-sim=no"])),
    library_benchmark_groups = [
        wire_scenarios,
        partition_scenarios,
        spread_scenarios,
        cluster_scenarios,
        tls_scenarios
    ]
);
