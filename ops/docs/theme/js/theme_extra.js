// The theme loads this file, which Debian's package omits. It styles only tables of this class.
for (const table of document.querySelectorAll(".rst-content table")) table.classList.add("docutils");

// The theme scrolls the navigation to the link whose target is "#".
document.querySelector(".wy-menu-vertical a.current")?.setAttribute("href", "#");
