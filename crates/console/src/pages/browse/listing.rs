//! Which entries of a folder a page shows, and in which order.

use super::Folder;
use crate::context::Context;
use crate::failure::Result;
use crate::store::{Entry, Kind, ListPage, PAGE_ENTRIES};
use esker_client::{Cursor, ListKind, Listing};
use maud::{Html, html};

/// A search reads so many pages of so many names, and then offers to go on.
const SEARCH_PAGES_MAX: usize = 20;
const SEARCH_PAGE_ENTRIES: usize = 500;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Column {
    #[default]
    Name,
    Size,
    Changed,
}

/// The order of a folder that fits on one page. A larger one has the store's, which is by name.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Order {
    column: Column,
    is_descending: bool,
}

impl Column {
    const ALL: [Column; 3] = [Column::Name, Column::Size, Column::Changed];

    fn label(self) -> &'static str {
        match self {
            Column::Name => "Name",
            Column::Size => "Size",
            Column::Changed => "Changed",
        }
    }
}

impl Order {
    /// Reads `Size`, or `-Size` for the reverse.
    pub(super) fn parse(text: &str) -> Order {
        let column = Column::ALL.into_iter().find(|column| column.label() == text.trim_start_matches('-'));
        Order { column: column.unwrap_or_default(), is_descending: text.starts_with('-') }
    }

    pub(super) fn parameter(self) -> Option<String> {
        (self != Order::default())
            .then(|| format!("{}{}", if self.is_descending { "-" } else { "" }, self.column.label()))
    }

    fn sort(self, entries: &mut [Entry]) {
        entries.sort_by_cached_key(|entry| {
            let number = match self.column {
                Column::Name => 0,
                Column::Size => entry.size,
                Column::Changed => entry.modified.millis(),
            };
            (number, entry.key.to_lowercase())
        });
        if self.is_descending {
            entries.reverse();
        }
    }
}

impl Folder<'_> {
    /// One page of entries, folders first.
    pub(super) async fn list(&self, cx: &Context<'_>) -> Result<ListPage> {
        let kind = if self.with_deleted { ListKind::Versions } else { ListKind::Objects };
        let request = Listing {
            delimiter: (!self.is_deep).then_some('/'),
            page_entries: Some(PAGE_ENTRIES),
            cursor: cx.params.get("next").map(|next| Cursor { marker: next.to_owned(), id: None }),
            at: self.moment().filter(|_| !self.with_deleted),
            ..Listing::new(kind, self.bucket, self.prefix)
        };
        let mut listing = if self.search.is_empty() {
            cx.store.list(&request).await?
        } else {
            self.search(cx, request).await?
        };
        // An empty object with the folder's own name only marks the folder.
        listing.entries.retain(|entry| entry.is_current && (entry.key != self.prefix || entry.size > 0));
        if is_whole(cx, &listing) {
            self.order.sort(&mut listing.entries);
        }
        listing.entries.sort_by_key(|entry| entry.kind != Kind::Folder);
        Ok(listing)
    }

    async fn search(&self, cx: &Context<'_>, first: Listing) -> Result<ListPage> {
        let (wanted, mut found) = (self.search.to_lowercase(), ListPage::default());
        let mut request = Listing { page_entries: Some(SEARCH_PAGE_ENTRIES), ..first.clone() };
        for _ in 0..SEARCH_PAGES_MAX {
            let page = cx.store.list(&request).await?;
            let matches =
                |entry: &Entry| entry.is_current && self.name_of(&entry.key).to_lowercase().contains(&wanted);
            found.entries.extend(page.entries.into_iter().filter(matches));
            request.cursor = page.next;
            if request.cursor.is_none() || found.entries.len() >= PAGE_ENTRIES {
                break;
            }
        }
        found.next = request.cursor;
        if first.cursor.is_none() && found.next.is_some() && found.entries.len() < PAGE_ENTRIES {
            // However large the folder is, the exact beginning of a name finds it at once.
            let exact = cx
                .store
                .list(&Listing { prefix: format!("{}{}", self.prefix, self.search), ..first })
                .await?;
            found.entries.extend(exact.entries.into_iter().filter(|entry| entry.is_current));
            found.entries.sort_by(|one, other| one.key.cmp(&other.key));
            found.entries.dedup_by(|one, other| one.key == other.key);
        }
        Ok(found)
    }

    /// The headers of the columns that [`Folder::cells`] fills.
    pub(super) fn headers(&self, cx: &Context<'_>, listing: &ListPage) -> Html {
        let is_sortable = is_whole(cx, listing);
        html! {
            @for column in Column::ALL {
                @let is_sorted = is_sortable && self.order.column == column;
                // Sizes and dates start with the largest and the newest.
                @let is_descending = if is_sorted { !self.order.is_descending } else { column != Column::Name };
                @let is_wide = column == Column::Changed || column == Column::Size && self.moment().is_some();
                th.number[column == Column::Size].wide[is_wide]
                    aria-sort=[is_sorted.then_some(if self.order.is_descending { "descending" } else { "ascending" })] {
                    @if is_sortable {
                        a id={ "by-" (column.label()) } href=(Folder { order: Order { column, is_descending }, ..*self }.url()) { (column.label()) }
                    } @else { (column.label()) }
                }
            }
        }
    }
}

fn is_whole(cx: &Context<'_>, listing: &ListPage) -> bool {
    listing.next.is_none() && !cx.params.has("next")
}
