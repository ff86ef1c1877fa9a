//! Declares a metric once, for the code that moves it and for the list that describes it.

/// Defines a list of [`Metric`](crate::Metric)s, in the given order, and a `&str` constant with the name of each.
///
/// An entry calls one of `Metric`'s constructors: `counter`, `gauge`, `seconds` or `counts`. After adding one, run
/// `cargo xtask docs`. A new list also goes into `PARTS` in the server's `telemetry/catalogue.rs`.
///
/// ```
/// esker_metric::catalogue! {
///     pub const METRICS;
///
///     OPEN = gauge("files_open", "Open files");
///     pub(crate) READS_TOTAL = counter("reads_total", "Reads of files").by(&[esker_metric::label("disk")]);
/// }
/// assert_eq!((METRICS[0].name, METRICS[1].name), (OPEN, READS_TOTAL));
/// ```
#[macro_export]
macro_rules! catalogue {
    (
        $(#[$list_doc:meta])* $list_vis:vis const $list:ident;
        $(
            $(#[$doc:meta])*
            $vis:vis $constant:ident = $kind:ident($name:expr, $meaning:literal) $(.by($labels:expr))?;
        )+
    ) => {
        $($(#[$doc])* $vis const $constant: &str = $name;)+

        $(#[$list_doc])*
        $list_vis const $list: &[$crate::Metric] = &[$($crate::Metric::$kind($constant, $meaning)$(.by($labels))?),+];
    };
}
