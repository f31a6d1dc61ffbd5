"""The chart of RESULTS.md: handshakes of one NGINX worker, by where its key is."""

import statistics
from collections.abc import Mapping, Sequence
from pathlib import Path

import matplotlib
from matplotlib.figure import Figure

from sites import P384, RSA3072
from table import margin
from testbed import Subject
from tls_servers import CLIENTS, KeyFile, KeyInKMS, SoftHSM


def draw(rates: Mapping[Subject, Sequence[float]], file: Path) -> None:
    figure = Figure(figsize=(8.5, 2.8), layout="constrained")
    for axes, kind in zip(figure.subplots(1, 2, sharex=True, sharey=True), (P384, RSA3072)):
        subjects: dict[str, Subject] = {"key file": KeyFile(kind), "SoftHSM": SoftHSM(kind)}
        subjects |= {f"kmsd at {latency} ms": KeyInKMS(kind, latency) for latency in CLIENTS}
        for label, subject in subjects.items():
            mean = statistics.fmean(rates[subject])
            color = "#1f6fb2" if isinstance(subject, KeyInKMS) else "#6b7280"
            bar = axes.barh(label, mean, xerr=margin(rates[subject]), color=color)
            axes.bar_label(bar, [f"{mean:,.0f}"], label_type="center", color="white")
        axes.set_title(kind)
        axes.spines[["top", "right"]].set_visible(False)
    figure.axes[0].invert_yaxis()
    figure.supxlabel("Full TLS 1.3 handshakes per second of one NGINX worker", fontsize="medium")
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "chart"}):
        figure.savefig(file, metadata={"Date": None, "Creator": None})
