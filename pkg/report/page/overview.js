
// The page may be opened long after it was built, so ages and deadlines follow the reader's clock. Without this script,
// no Vault is green.
function showAges() {
  const now = Date.now(), past = seconds => now > seconds * 1000;
  for (const age of document.querySelectorAll(".overview time")) {
    const minutes = Math.max(1, (now - Date.parse(age.dateTime)) / 60000);
    const [n, unit] = minutes < 120 ? [minutes, "minute"] : minutes < 2880 ? [minutes / 60, "hour"] : [minutes / 1440, "day"];
    age.textContent = `${Math.floor(n)} ${unit}${n < 2 ? "" : "s"} ago`;
  }
  for (const note of document.querySelectorAll(".overview [data-from]")) {
    if (!past(note.dataset.from)) continue;
    note.hidden = false;
    for (const outdated of [note.closest("td"), note.closest("tr")]) outdated.classList.replace("passed", "inconclusive");
  }
  root.classList.add("current");
}
showAges();
setInterval(showAges, 60000);
