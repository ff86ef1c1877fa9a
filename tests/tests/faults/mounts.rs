//! File systems of their own on directories of nodes, so that they can fail. Mounting needs root on Linux.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// What `ioctl` needs to make a file system fail every operation from now on, as one does whose device is gone; 2 is the
/// way that writes nothing any more.
const SHUT_DOWN: &str = "import fcntl, os, struct, sys\n\
    fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587d, struct.pack('I', 2))";

/// Thaws a file system when its input closes, and so even if the test is killed. A process that writes to a frozen one can't
/// be killed.
const THAW: &str = "trap '' HUP INT TERM; read -r _; fsfreeze --unfreeze \"$0\"";

#[track_caller]
fn run(program: &str, args: &[&str]) -> String {
    let done = Command::new(program).args(args).output();
    let done = done.unwrap_or_else(|error| panic!("{program} can't be run: {error}"));
    let text = String::from_utf8_lossy(&done.stderr).into_owned();
    assert!(done.status.success(), "{program} {args:?} (it needs root on Linux): {text}");
    String::from_utf8_lossy(&done.stdout).trim().to_owned()
}

fn text(path: &Path) -> &str {
    path.to_str().expect("test paths are text")
}

/// A file system on an image, which can fail.
pub(crate) struct Image {
    pub(crate) at: PathBuf,
    image: PathBuf,
}

impl Image {
    /// Makes one, with its image beside the directory.
    pub(crate) fn new(at: PathBuf) -> Image {
        Image::sized(at, 400 << 20)
    }

    /// The same with so many bytes, which take space only once they are written.
    pub(crate) fn sized(at: PathBuf, bytes: u64) -> Image {
        let mount = Image::blank(at, bytes);
        mount.format_and_mount();
        mount
    }

    fn format_and_mount(&self) {
        run("mkfs.ext4", &["-q", "-F", "-E", "lazy_itable_init=0", text(&self.image)]);
        self.mount();
    }

    /// One with btrfs instead of ext4, which can have subvolumes but can't be made to fail.
    pub(crate) fn btrfs(at: PathBuf) -> Image {
        let mount = Image::blank(at, 8 << 30);
        run("mkfs.btrfs", &["-q", text(&mount.image)]);
        run("mount", &["-o", "loop", text(&mount.image), text(&mount.at)]);
        mount
    }

    fn blank(at: PathBuf, bytes: u64) -> Image {
        std::fs::create_dir_all(&at).expect("it is ours");
        let image = at.with_extension("image");
        // An earlier one may still be attached to its loop device.
        let _ = std::fs::remove_file(&image);
        let file = std::fs::File::create(&image).expect("it is ours");
        file.set_len(bytes).expect("it is ours");
        Image { at, image }
    }

    pub(crate) fn subvolume(&self, name: &str) -> PathBuf {
        let path = self.at.join(name);
        run("btrfs", &["subvolume", "create", text(&path)]);
        path
    }

    /// The name of its loop device.
    pub(crate) fn device(&self) -> String {
        run("findmnt", &["--noheadings", "--output", "SOURCE", text(&self.at)]).replace("/dev/", "")
    }

    pub(crate) fn mount(&self) {
        // As most machines have it: a file system that finds an error in itself becomes read-only.
        run("mount", &["-o", "loop,errors=remount-ro", text(&self.image), text(&self.at)]);
    }

    /// Lets it find an error in itself.
    pub(crate) fn become_read_only(&self) {
        let trigger = Path::new("/sys/fs/ext4").join(self.device()).join("trigger_fs_error");
        std::fs::write(&trigger, "1").unwrap_or_else(|error| panic!("{}: {error}", trigger.display()));
        let refused = std::fs::write(self.at.join("probe"), "").expect_err("it is read-only");
        assert_eq!(refused.kind(), std::io::ErrorKind::ReadOnlyFilesystem);
    }

    /// How many sectors its device has read and written, once all that is dirty is written.
    pub(crate) fn sectors(&self) -> [u64; 2] {
        run("sync", &["--file-system", text(&self.at)]);
        let stat = std::fs::read_to_string(format!("/sys/block/{}/stat", self.device())).expect("a device");
        [2, 6].map(|field| {
            stat.split_whitespace().nth(field).and_then(|count| count.parse().ok()).expect("a count")
        })
    }

    /// Lets it fail altogether.
    pub(crate) fn shut_down(&self) {
        run("python3", &["-c", SHUT_DOWN, text(&self.at)]);
    }

    /// Lets every write hang, until the result is dropped.
    pub(crate) fn freeze(&self) -> Frozen {
        let mut thaw = Command::new("sh");
        thaw.args(["-c", THAW, text(&self.at)]).stdin(Stdio::piped());
        let frozen = Frozen(thaw.spawn().expect("there is a shell"));
        run("fsfreeze", &["--freeze", text(&self.at)]);
        frozen
    }

    /// Leaves an empty directory.
    pub(crate) fn unmount(&self) {
        run("umount", &[text(&self.at)]);
        // Nodes in network namespaces have copies of the mount, which end only with its directory.
        std::fs::remove_dir(&self.at).and_then(|()| std::fs::create_dir(&self.at)).expect("it is ours");
    }

    pub(crate) fn remount(&self) {
        self.unmount();
        self.mount();
    }

    /// Puts an empty file system in its place.
    pub(crate) fn replace(&self) {
        self.unmount();
        self.format_and_mount();
    }

    /// Takes all its space.
    pub(crate) fn fill(&self) {
        let filler = std::fs::File::create(self.filler()).expect("it is ours");
        let bytes = std::fs::metadata(&self.image).expect("it is ours").len();
        // ext4 keeps what an allocation got before it failed.
        let allocated = rustix::fs::fallocate(&filler, rustix::fs::FallocateFlags::empty(), 0, bytes);
        assert_eq!(allocated, Err(rustix::io::Errno::NOSPC));
    }

    /// Gives back what [`fill`](Self::fill) took.
    pub(crate) fn empty(&self) {
        std::fs::remove_file(self.filler()).expect("it is there");
    }

    fn filler(&self) -> PathBuf {
        self.at.join("filler")
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.at).output();
    }
}

/// A bind mount, which is how a container gets a directory of its host.
pub(crate) struct Bound(PathBuf);

impl Bound {
    pub(crate) fn new(from: &Path, at: PathBuf) -> Bound {
        std::fs::create_dir_all(&at).expect("it is ours");
        run("mount", &["--bind", text(from), text(&at)]);
        Bound(at)
    }
}

impl Drop for Bound {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).output();
    }
}

/// Thaws a file system when it is dropped.
pub(crate) struct Frozen(Child);

impl Drop for Frozen {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.0.wait();
    }
}
