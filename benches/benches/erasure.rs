//! Erasure coding on one core: the portable path, the vector path and ISA-L take turns on the same buffers.
//!
//! ISA-L is loaded at run time, so that building needs no C library. Without it, its column says so.
#![allow(clippy::print_stdout, reason = "the table is the result")]

use esker_env::{Clock, SystemClock};
use esker_erasure::{Coder, Layout, encode, vector_instructions};
use esker_types::{BlobId, CHUNK_BYTES, DataId};
use isal::Isal;
use std::hint::black_box;
use std::ops::Range;
use std::time::Duration;

/// What is computed, from which k shards.
struct Case {
    name: &'static str,
    sources: Range<usize>,
    wanted: Range<usize>,
    /// Of each shard.
    length: usize,
    /// Calls in one turn, so that it is long enough for the clock.
    calls: u32,
}

type Subject<'a> = &'a dyn Fn(&[(usize, &[u8])], &mut [(usize, &mut [u8])]);

fn main() {
    // As a test it runs once, to show that it works.
    let rounds = if std::env::args().any(|argument| argument == "--bench") { 101 } else { 1 };
    let isal = Isal::load();
    let blob = BlobId { data: DataId::from_bytes([0; 16]), chunk: 0 };
    let vector = vector_instructions().unwrap_or("no vector instructions");
    println!("| code | work | portable | {vector} | ISA-L | vector to portable |\n|---|---|---|---|---|---|");
    for (data, parity) in [(2, 1), (4, 2), (9, 3)] {
        let coder = Coder::new(data, parity).expect("a code");
        let layout = Layout::new(coder, CHUNK_BYTES).expect("a full blob");
        let mut buffer: Vec<u8> = (0..251).cycle().take(layout.buffer_length()).collect();
        let whole =
            (0..rounds).map(|_| time(1, || drop(encode(blob, layout, &mut buffer).expect("it decodes"))));
        let whole = whole.min().expect("a round");

        for case in cases(layout) {
            let times = measure(&case, layout, &buffer, isal.as_ref(), rounds);
            let show = |time: &Duration| match case.calls {
                1 => rate(*time),
                _ => format!("{:.2} µs", time.as_secs_f64() * 1e6),
            };
            let (portable, vector) = (show(&times[0]), show(&times[1]));
            let isal = times.get(2).map_or("not installed".to_owned(), show);
            let ratio = times[0].div_duration_f64(times[1]);
            println!("| {data}+{parity} | {} | {portable} | {vector} | {isal} | {ratio:.1} × |", case.name);
        }
        println!("| {data}+{parity} | encode, digests and check | | {} | | |", rate(whole));
    }
}

fn cases(layout: Layout) -> [Case; 3] {
    let (data, parity, width) = (layout.coder().data(), layout.coder().parity(), layout.coder().width());
    let case = |name, sources, wanted, length, calls| Case { name, sources, wanted, length, calls };
    [
        case("encode", 0..data, data..width, layout.payload_length(), 1),
        case("decode", parity..width, 0..parity, layout.payload_length(), 1),
        case("decode 4 KiB", 1..data + 1, 0..1, 4096, 100),
    ]
}

/// The best time of one call: portable, vector, and ISA-L if it is there. Each turn's output is checked.
fn measure(case: &Case, layout: Layout, buffer: &[u8], isal: Option<&Isal>, rounds: usize) -> Vec<Duration> {
    let coder = layout.coder();
    let payload = |number: usize| &buffer[layout.payload(number)][..case.length];
    let sources: Vec<_> = case.sources.clone().map(|number| (number, payload(number))).collect();
    let mut output = vec![0; case.wanted.len() * case.length];
    let mut wanted: Vec<_> = case.wanted.clone().zip(output.chunks_mut(case.length)).collect();
    let subjects: [Subject<'_>; 3] = [
        &|sources, wanted| coder.reconstruct_portable(sources, wanted).expect("k sources"),
        &|sources, wanted| coder.reconstruct(sources, wanted).expect("k sources"),
        &|sources, wanted| isal.expect("it is skipped otherwise").reconstruct(coder, sources, wanted),
    ];
    let mut best = vec![Duration::MAX; if isal.is_some() { 3 } else { 2 }];
    for _ in 0..rounds {
        for (best, subject) in best.iter_mut().zip(subjects) {
            wanted.iter_mut().for_each(|(_, bytes)| bytes.fill(0));
            *best = time(case.calls, || subject(black_box(&sources), &mut wanted)).min(*best);
            assert!(wanted.iter().all(|(number, bytes)| *bytes == payload(*number)), "wrong bytes");
        }
    }
    best
}

fn time(calls: u32, mut call: impl FnMut()) -> Duration {
    let clock = SystemClock::new();
    let start = clock.monotonic();
    (0..calls).for_each(|_| call());
    (clock.monotonic() - start) / calls
}

/// In bytes of the blob.
fn rate(time: Duration) -> String {
    format!("{:.1} GB/s", CHUNK_BYTES as f64 / time.as_secs_f64() / 1e9)
}

#[allow(unsafe_code, reason = "ISA-L is a C library")]
mod isal {
    use esker_erasure::{Coder, MAX_SHARDS};
    use std::ffi::{CStr, c_char, c_int, c_void};
    use std::mem::transmute;

    unsafe extern "C" {
        fn dlopen(file: *const c_char, flags: c_int) -> *mut c_void;
        fn dlsym(library: *mut c_void, name: *const c_char) -> *mut c_void;
    }

    const RTLD_NOW: c_int = 2;

    type Generate = unsafe extern "C" fn(*mut u8, c_int, c_int);
    type Invert = unsafe extern "C" fn(*mut u8, *mut u8, c_int) -> c_int;
    type InitTables = unsafe extern "C" fn(c_int, c_int, *const u8, *mut u8);
    type Encode = unsafe extern "C" fn(c_int, c_int, c_int, *const u8, *const *const u8, *const *mut u8);

    pub(super) struct Isal {
        generate: Generate,
        invert: Invert,
        init_tables: InitTables,
        encode: Encode,
    }

    impl Isal {
        pub(super) fn load() -> Option<Isal> {
            // SAFETY: the names are C strings, the types are those of `erasure_code.h`, and the library stays loaded.
            unsafe {
                let library = dlopen(c"libisal.so.2".as_ptr(), RTLD_NOW);
                if library.is_null() {
                    return None;
                }
                let symbol =
                    |name: &CStr| Some(dlsym(library, name.as_ptr())).filter(|symbol| !symbol.is_null());
                Some(Isal {
                    generate: transmute::<*mut c_void, Generate>(symbol(c"gf_gen_cauchy1_matrix")?),
                    invert: transmute::<*mut c_void, Invert>(symbol(c"gf_invert_matrix")?),
                    init_tables: transmute::<*mut c_void, InitTables>(symbol(c"ec_init_tables")?),
                    encode: transmute::<*mut c_void, Encode>(symbol(c"ec_encode_data")?),
                })
            }
        }

        /// Either parity from the data, or data from any k shards. Like our coder, it keeps no tables between calls.
        pub(super) fn reconstruct(
            &self,
            coder: Coder,
            sources: &[(usize, &[u8])],
            wanted: &mut [(usize, &mut [u8])],
        ) {
            let int = |number: usize| c_int::try_from(number).expect("a small number");
            let (k, length) = (coder.data(), sources[0].1.len());
            let rows = |matrix: &[u8], numbers: &mut dyn Iterator<Item = usize>| -> Vec<u8> {
                numbers.flat_map(|number| &matrix[number * k..][..k]).copied().collect()
            };
            let inputs: Vec<_> = sources.iter().map(|(_, bytes)| bytes[..length].as_ptr()).collect();
            let outputs: Vec<_> = wanted.iter_mut().map(|(_, bytes)| bytes[..length].as_mut_ptr()).collect();
            let (mut matrix, mut tables) = ([0; MAX_SHARDS * MAX_SHARDS], vec![0; 32 * k * outputs.len()]);
            assert_eq!(inputs.len(), k);
            // SAFETY: there are k inputs, all buffers have `length` bytes, and matrices and tables have the sizes that
            // `erasure_code.h` asks for.
            unsafe {
                (self.generate)(matrix.as_mut_ptr(), int(coder.width()), int(k));
                if wanted[0].0 < k {
                    let mut square = rows(&matrix, &mut sources.iter().map(|(number, _)| *number));
                    assert_eq!((self.invert)(square.as_mut_ptr(), matrix.as_mut_ptr(), int(k)), 0);
                }
                let coefficients = rows(&matrix, &mut wanted.iter().map(|(number, _)| *number));
                (self.init_tables)(int(k), int(outputs.len()), coefficients.as_ptr(), tables.as_mut_ptr());
                (self.encode)(
                    int(length),
                    int(k),
                    int(outputs.len()),
                    tables.as_ptr(),
                    inputs.as_ptr(),
                    outputs.as_ptr(),
                );
            }
        }
    }
}
