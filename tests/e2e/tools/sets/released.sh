# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `cache`
# The earlier releases, for the upgrade tests: their manifests, and their images as docker.io/library/lbstack:COMMIT.

repository=$tools/../../..

for commit in 0086110 e183123; do
  out=$cache/release-$commit
  if [ ! -e "$out/image.tar" ]; then
    git -C "$repository" cat-file -e "$commit" || { log "commit $commit is missing; run git fetch --unshallow"; exit 1; }
    log "from commit $commit: lbstack"
    rm -rf "$out"
    mkdir -p "$out"
    git -C "$repository" archive "$commit" | tar --extract --directory "$out"
    # The build shares this checkout's compiled dependencies. Another version and binary name keep its own artifacts apart.
    sed -i 's/^version = "\(.*\)"$/version = "\1+released"/' "$out/Cargo.toml"
    sed -i 's/^name = "lbstack"$/name = "lbstack-released"/' "$out/cli/Cargo.toml"
    target=$(realpath -m "$repository/target")
    cargo build --manifest-path "$out/Cargo.toml" --target-dir "$target" --workspace --example cases --bin lbstack-released \
      --config profile.dev.package.operator-core.opt-level=0 --config profile.dev.package.speaker-core.opt-level=0 >&2
    "$tools/debug-image" "$out/image.tar" "docker.io/library/lbstack:$commit" "$target/debug/lbstack-released"
  fi
  provide "$out"
done
