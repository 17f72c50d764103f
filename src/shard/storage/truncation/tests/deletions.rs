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

#[test]
fn a_deleted_segment_that_cannot_be_removed_does_not_fail_a_truncation() {
    on_bench(1, |bench| async move {
        bench.follow();
        bench.hosted.continue_at(&bench.partitions, Offset(1000));
        assert_eq!(bench.recovered_end().await, 1000);
        let old = segment_path(&bench.hosted.directory(), Offset(5), FileKind::Log);
        // A directory can be renamed, but not unlinked.
        std::fs::create_dir(&old).unwrap();
        bench.hosted.to_delete.borrow_mut().push(Offset(5));
        bench.change(|state, out| state.begin_anew(Offset(2000), out));
        bench.settle().await;
        assert_eq!(bench.hosted.state.borrow().unavailable(), None);
        assert_eq!(bench.end(), 2000);
        assert!(!old.exists() && !bench.hosted.is_deleting());
    });
}
