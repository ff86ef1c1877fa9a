//! Filters of the webhook's rules, and the keys that they must select (changes 7).

/// Two spellings of "begins with `key-` and ends with `0`": the prefix, the suffix, and what a sweep counts.
const SPELLINGS: [(&str, &str, &str); 2] =
    [("key%2D", "%30", "encoded filter applied"), ("k?y-", "-*0", "wildcard filter applied")];

#[derive(Clone, Copy, Debug)]
pub(super) struct Filter {
    spelling: usize,
    /// Whether its rule is stored as below format level 6. It then selects no key, even after an upgrade.
    pub(super) is_literal: bool,
}

impl Filter {
    /// Few seeds put their rules at level 5, so two cards get that form at any level.
    pub(super) fn of_card(card: usize) -> Option<Filter> {
        (card < 6).then_some(Filter { spelling: card % 2, is_literal: card >= 4 })
    }

    pub(super) fn xml(self) -> String {
        let (prefix, suffix, _) = SPELLINGS[self.spelling];
        format!(
            "<Filter><S3Key><FilterRule><Name>prefix</Name><Value>{prefix}</Value></FilterRule>\
             <FilterRule><Name>suffix</Name><Value>{suffix}</Value></FilterRule></S3Key></Filter>"
        )
    }

    pub(super) fn selects(self, key: &str) -> bool {
        !self.is_literal && is_meant(key)
    }

    /// What a sweep counts if these keys had events. Only a key that must be left out proves a filter.
    pub(super) fn coverage(self, keys: &[&str]) -> Option<&'static str> {
        let meant = keys.iter().filter(|key| is_meant(key)).count();
        if self.is_literal {
            (meant > 0).then_some("old filter stayed literal")
        } else {
            (1..keys.len()).contains(&meant).then_some(SPELLINGS[self.spelling].2)
        }
    }
}

fn is_meant(key: &str) -> bool {
    key.starts_with("key-") && key.ends_with('0')
}
