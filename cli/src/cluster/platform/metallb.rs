//! MetalLB. Its speakers get the same class as its controller.

use super::{Finding, Platform, Product, Reason, Severity, Usage};

/// Whether a container of this name and image is MetalLB's speaker.
pub(crate) fn is_metallb_speaker(name: &str, image: &str) -> bool {
    image.contains("metallb") && (name.contains("speaker") || image.contains("speaker"))
}

pub(super) fn allocator(platform: &Platform, usage: &Usage) -> Vec<Finding> {
    let speakers = platform.workloads().filter(|it| is_metallb_speaker(it.name(), it.image()));
    let findings = speakers.map(|speaker| {
        let class = speaker.value("lb-class").unwrap_or_default();
        let services = if class.is_empty() { "without a class".to_owned() } else { format!("of class {class}") };
        let message = format!("MetalLB ({speaker}) serves the Services {services}");
        let fix = "to replace it and keep its addresses, use `lbstack convert --from-cluster`, and then remove it";
        let severity = if class == usage.class() { Severity::Warning } else { Severity::Note };
        Finding::warning(Reason::SecondAllocator, Product::MetalLb, message, fix).with_severity(severity)
    });
    findings.collect()
}
