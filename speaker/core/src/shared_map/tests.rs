use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn map_and_its_differences_agree_with_a_btree(
        filled in 0..200_u8,
        rounds in vec(vec((any::<u8>(), option::of(0..3_u8)), 0..80), 1..6),
        first in any::<u8>(),
    ) {
        let mut model = BTreeMap::from_iter((0..filled).map(|key| (key, 0)));
        let mut map = SharedMap::from_iter(model.clone());
        for changes in rounds {
            let (mut old_map, old_model) = (map.clone(), model.clone());
            for (key, value) in changes {
                let before = model.remove(&key);
                model.extend(value.map(|value| (key, value)));
                prop_assert_eq!(map.set(key, value), before != value);
                prop_assert_eq!(map.get(&key), value.as_ref());
            }
            prop_assert!(map.iter().eq(&model) && old_map.iter().eq(&old_model) && map.len() == model.len());
            prop_assert!(map.iter_from(&first).eq(model.range(first..)));
            prop_assert_eq!(map == old_map, model == old_model);
            let changed = (0..=u8::MAX).filter(|key| model.get(key) != old_model.get(key));
            prop_assert_eq!(old_map.follow(&map), Vec::from_iter(changed));
        }
    }
}

#[test]
fn ascending_keys_waste_no_memory_and_a_change_copies_one_chunk() {
    let old = SharedMap::from_iter((0..10 * CHUNK).map(|key| (key, 0)));
    assert_eq!(old.chunks.iter().map(|chunk| chunk.capacity()).sum::<usize>(), old.len());
    let mut new = old.clone();
    new.insert(0, 0);
    new.insert(5 * CHUNK, 1);
    assert_eq!(old.chunks.iter().zip(&*new.chunks).filter(|(old, new)| !Arc::ptr_eq(old, new)).count(), 1);
}
