use std::sync::atomic::Ordering::Relaxed;

use super::*;
use crate::limits::DIRECTORY_BUFFERED_BYTES_MAX;
use crate::log::Durability;

impl Bench {
    fn use_page_cache(&self) {
        let config = LogConfig {
            durability: Durability::Write,
            ..LogConfig::default()
        };
        self.change(|state, out| state.set_config(config, out));
    }

    async fn write(&self, batches: usize) {
        let mut builder = BatchBuilder::new();
        builder.push_at(0, clock::now().wall, None, Some(&[7; 40_000]), &[]);
        let batch = builder.build().unwrap();
        for _ in 0..batches {
            let ack = self.hosted.append_own(&self.partitions, &batch).unwrap();
            assert_eq!(ack.await, Some(Ok(())));
        }
    }
}

#[test]
fn truncations_cut_records_that_are_only_in_the_page_cache() {
    on_bench(1, |mut bench| async move {
        bench.use_page_cache();
        for _ in 0..10 {
            bench.append().await;
            bench.truncate().await;
            assert_eq!(bench.recovered_end().await, bench.end());
            bench.lead();
        }
    });
}

#[test]
fn a_filling_page_cache_causes_syncs_and_a_full_one_makes_writes_wait() {
    const HALF: u64 = DIRECTORY_BUFFERED_BYTES_MAX / 2;
    on_bench(1, |bench| async move {
        bench.use_page_cache();
        let total = &bench.hosted.log_dir().buffered_bytes;
        bench.write(4).await;
        assert_eq!(total.fetch_add(HALF, Relaxed), 128 << 10);
        bench.write(1).await;
        let is_synced = bench.hosted.progress.until(|| total.load(Relaxed) == HALF);
        timer::in_time(60_000, is_synced).await.unwrap();

        total.fetch_add(HALF, Relaxed);
        let mut write = std::pin::pin!(bench.write(1));
        assert!(timer::in_time(200, write.as_mut()).await.is_none());
        total.store(0, Relaxed);
        write.await;
    });
}
