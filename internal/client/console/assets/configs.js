// Describes the config that a form has chosen, and offers its values.

/** @param {HTMLInputElement} name The field config-name, whose list has the descriptions and the values. */
export function explainConfigs(name) {
  const value = name.form?.elements.namedItem("config-value");
  if (!(value instanceof HTMLInputElement)) return;
  const values = Object.assign(document.createElement("datalist"), { id: "config-values" });
  const about = Object.assign(document.createElement("p"), { id: "config-about", className: "muted small lines", role: "status" });
  name.closest(".fields")?.after(about, values);
  value.setAttribute("list", values.id);
  const show = () => {
    const chosen = [...(name.list?.options ?? [])].find((option) => option.value === name.value.trim());
    values.replaceChildren(...(chosen?.dataset.values?.split(" ") ?? []).map((text) => new Option(text, text)));
    about.textContent = chosen ? `${chosen.dataset.about}\nAllowed: ${chosen.label}.` : "";
    about.hidden = !chosen;
  };
  name.addEventListener("input", show);
  show();
}
