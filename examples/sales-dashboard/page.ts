/** The whole page. It needs nothing from elsewhere but the answers of the program. */
export const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Sales</title>
<style>
  :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }
  body { max-width: 44rem; margin: 2rem auto; padding: 0 1rem; }
  table { width: 100%; border-collapse: collapse; }
  th { text-align: left; font-weight: 600; }
  th, td { padding: .25rem .5rem .25rem 0; }
  .number { text-align: right; font-variant-numeric: tabular-nums; }
  .bar { width: 50%; }
  .bar div { height: 1rem; min-width: 1px; background: #3b7dd8; border-radius: 2px; transition: width .3s; }
</style>
<h1>Sales of the last ten minutes</h1>
<table>
  <thead><tr><th>Country<th class="number">Orders<th class="number">Sum<th class="bar"></thead>
  <tbody></tbody>
</table>
<p role="status">Loading …</p>
<script type="module">
  const [body, status] = [document.querySelector("tbody"), document.querySelector("[role=status]")];

  function show(results) {
    const countries = new Map();
    for (const { key, value } of results) {
      const { count, sum } = countries.get(key) ?? { count: 0, sum: 0 };
      countries.set(key, { count: count + value.count, sum: sum + value.sum });
    }
    const most = Math.max(...Array.from(countries.values(), ({ sum }) => sum));
    const sorted = [...countries].sort(([one], [other]) => (one < other ? -1 : 1));
    body.replaceChildren(...sorted.map(([country, { count, sum }]) => {
      const row = document.createElement("tr");
      // Names of countries come from records: textContent keeps them text.
      for (const text of [country, count, sum.toLocaleString() + " €"]) row.insertCell().textContent = text;
      row.cells[1].className = row.cells[2].className = "number";
      const bar = row.insertCell().appendChild(document.createElement("div"));
      bar.parentElement.className = "bar";
      bar.style.width = (100 * sum) / most + "%";
      return row;
    }));
  }

  for (;;) {
    try {
      const response = await fetch("/sales", { signal: AbortSignal.timeout(10_000) });
      const { results, error } = await response.json();
      if (error !== undefined) throw new Error(error);
      show(results);
      status.textContent = "As of " + new Date().toLocaleTimeString();
    } catch (error) {
      status.textContent = "No answer at present: " + error.message;
    }
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
</script>
`;
