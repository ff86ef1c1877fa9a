//! The recipe for pytest in `docs/testing.md`, run from the page's own text.

use e2e::program::{run, venv_program};
use e2e::server::{binary, scratch_dir};
use std::process::Command;

#[test]
fn the_pytest_recipe_passes_and_leaves_no_store() {
    let (home, temporary) = (scratch_dir(), scratch_dir());
    for block in include_str!("../../../docs/testing.md").split("```python\n# ").skip(1) {
        let (name, code) = block.split_once("```").unwrap().0.split_once('\n').unwrap();
        std::fs::write(home.path().join(name), code).unwrap();
    }
    std::os::unix::fs::symlink(binary().canonicalize().unwrap(), home.path().join("esker")).unwrap();
    let mut pytest = Command::new(venv_program("pytest"));
    pytest.current_dir(&home).env_clear().env("AWS_EC2_METADATA_DISABLED", "true");
    pytest.envs([("PATH", home.path()), ("HOME", home.path()), ("TMPDIR", temporary.path())]);
    let printed = run(&mut pytest).success();
    assert!(printed.contains("1 passed"), "{printed}");
    assert_eq!(std::fs::read_dir(&temporary).unwrap().count(), 0);
}
