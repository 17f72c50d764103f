use super::*;

#[test]
fn a_log_that_begins_anew_first_removes_segments_whose_rename_has_failed() {
    on_bench(1, |bench| async move {
        bench.follow();
        bench.hosted.continue_at(&bench.partitions, Offset(1000));
        assert_eq!(bench.recovered_end().await, 1000);
        let old = segment_path(&bench.hosted.directory(), Offset(5), FileKind::Log);
        std::fs::write(&old, "").unwrap();
        bench.hosted.to_delete.borrow_mut().push(Offset(5));
        bench.change(|state, out| state.begin_anew(Offset(2000), out));
        bench.settle().await;
        assert!(!old.exists() && !bench.hosted.is_deleting());
        assert_eq!(bench.recovered_end().await, 2000);
    });
}
