//! A cluster's first year of commits, with the shipped operator and speakers. docs/development/simulation.md says how
//! to use it.
//!
//! | module | job |
//! |---|---|
//! | `shape`, `step` | a cluster, and what happens to it, as text |
//! | `draw` | chooses both from a seed |
//! | `git`, `schema` | the repository, and the manifests that the API server accepts |
//! | `world` | Kubernetes, Flux, the network and the clients, around lbstack |
//! | `plan`, `report` | what lbstack predicts, and what it says afterwards |
//! | `judge` | the five checks |
//! | `run`, `search` | plays steps; groups and shrinks their findings |

mod draw;
mod git;
mod judge;
mod plan;
mod report;
mod run;
mod schema;
mod search;
mod shape;
mod step;
mod world;

pub use judge::{Excuse, Finding, Symptom};
pub use run::{Scenario, Tally};
pub use search::Search;
pub use shape::Shape;
pub use world::defect::Defect;
